package operation

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ethereum/go-ethereum/common"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/seal"
)

// fieldTexts maps the field names of one object to their values as text. Fields without a value are
// absent.
type fieldTexts = map[string]string

// restoreChanges lists how a restored state differs from the running one, followed by the disputes,
// which are the differences that an operator must decide.
func restoreChanges(running, restored *fsm.View) []wire.RestoreChange {
	list := []wire.RestoreChange{}
	for _, kind := range []struct {
		name   string
		things func(*fsm.View) map[string]fieldTexts
	}{
		{wire.RestoredPool, poolsOf},
		{wire.RestoredCluster, clustersOf},
		{wire.RestoredCloud, cloudsOf},
		{wire.RestoredToken, tokensOf},
		{wire.RestoredKEK, keksOf},
	} {
		list = append(list, diffObjects(kind.name, kind.things(running), kind.things(restored))...)
	}
	return append(list, listDisputes(restored)...)
}

// submittedExits returns the public keys whose submitted exits remain pending after a restore, or
// nil if there are none. If the backup lacks such a key, its exit is sent once the cluster has the
// key again.
func submittedExits(running, restored *fsm.View) *[]string {
	keys := make(map[string]bool)
	for k := range running.AwaitedExits() {
		if restored.SubmittedExit(k.GetPubkey()) != nil {
			keys[httpserver.Hex(k.GetPubkey())] = true
		}
	}
	for k := range restored.AwaitedExits() {
		if !fsm.HasExitEpoch(running.Key(k.GetPubkey())) {
			keys[httpserver.Hex(k.GetPubkey())] = true
		}
	}
	if len(keys) == 0 {
		return nil
	}
	return new(slices.Sorted(maps.Keys(keys)))
}

func diffObjects(kind string, before, after map[string]fieldTexts) (list []wire.RestoreChange) {
	for _, name := range unionOfNames(before, after) {
		oldFields, existed := before[name]
		newFields, exists := after[name]
		change := wire.RestoreChange{Operation: "change", Kind: kind, Name: name}
		for _, field := range differingFields(oldFields, newFields) {
			switch {
			case !existed:
				change.Details = append(change.Details, field+": "+newFields[field])
			case exists:
				change.Details = append(change.Details,
					field+": "+orNone(oldFields[field])+" -> "+orNone(newFields[field]))
			case field == "name":
				change.Details = append(change.Details, field+": "+oldFields[field])
			}
		}
		switch {
		case !existed:
			change.Operation = "add"
		case !exists:
			change.Operation = "remove"
		case len(change.Details) == 0:
			continue
		}
		list = append(list, change)
	}
	return list
}

func unionOfNames[T any](a, b map[string]T) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(names)
	return slices.Compact(names)
}

func differingFields(a, b fieldTexts) []string {
	return slices.DeleteFunc(unionOfNames(a, b), func(field string) bool { return a[field] == b[field] })
}

func poolsOf(view *fsm.View) map[string]fieldTexts {
	all := make(map[string]fieldTexts)
	for p := range view.Pools() {
		all[p.GetName()] = settingsInForce(p)
	}
	return all
}

func clustersOf(view *fsm.View) map[string]fieldTexts {
	all := make(map[string]fieldTexts)
	for k := range view.AllKubernetesClusters() {
		shown := &fsmpb.KubernetesCluster{Server: k.GetServer(), UserEndpoint: k.GetUserEndpoint(), Uid: k.GetUid()}
		all[k.GetProvider()+"/"+k.GetMetadata().GetName()] = fieldsOf(shown)
	}
	return all
}

// cloudsOf describes the clouds as an operator has written them. A cloud's dispute says which of
// these settings are not in force.
func cloudsOf(view *fsm.View) map[string]fieldTexts {
	all := make(map[string]fieldTexts)
	for c := range view.AllClouds() {
		project := c.GetProject()
		name := c.GetMetadata().GetName()
		f := fieldsOf(c, "project", "metadata", "state", "generation", "plan", "key", "actions", "sinceMs", "disputed")
		f["live"] = strconv.FormatBool(fsm.IsUp(c))
		for r := range view.ClusterReferences(project, name) {
			f["cluster "+r.GetMetadata().GetName()] = r.GetProvider() + "/" + r.GetCluster()
		}
		for p := range view.UserPermissions(project, name) {
			f["permission "+p.GetMetadata().GetName()] = formatInBraces(fieldsOf(p, "project", "cloud", "metadata"))
		}
		for q := range view.ClusterQuotas(project, name) {
			f["quota "+q.GetMetadata().GetName()] = formatInBraces(q.GetHard())
		}
		all[cloudName(c)] = f
	}
	return all
}

// tokensOf leaves out the revoked tokens, because they are listed as disputes.
func tokensOf(view *fsm.View) map[string]fieldTexts {
	all := make(map[string]fieldTexts)
	for t := range view.Tokens("") {
		if t.GetRevoked() {
			continue
		}
		f := fieldsOf(t, "id", "sha256", "createdWallMs", "createdBy", "expiresWallMs", "extendedWallMs", "suspended")
		if expires := t.GetExpiresWallMs(); expires != 0 {
			f["expires"] = httpserver.Time(expires).UTC().Format("2006-01-02T15:04:05Z")
		}
		all[t.GetId()] = f
	}
	return all
}

// keksOf leaves out the key-encryption keys that are to be removed again, because they are listed
// as disputes.
func keksOf(view *fsm.View) map[string]fieldTexts {
	all := make(map[string]fieldTexts)
	for _, k := range seal.Wrapping(view) {
		if !slices.Contains(view.RemovedKEKs(), k.ID) {
			all[k.ID] = nil
		}
	}
	return all
}

// fieldsOf describes a message of the state. It reads the fields by reflection, so that a new
// setting is never left out.
func fieldsOf(m proto.Message, except ...string) fieldTexts {
	f := make(fieldTexts)
	for field, value := range m.ProtoReflect().Range {
		if !slices.Contains(except, field.JSONName()) {
			f[field.JSONName()] = valueText(value)
		}
	}
	return f
}

func valueText(value protoreflect.Value) string {
	switch v := value.Interface().(type) {
	case protoreflect.List:
		entries := make([]string, v.Len())
		for i := range entries {
			entries[i] = valueText(v.Get(i))
		}
		return "[" + strings.Join(entries, ", ") + "]"
	case protoreflect.Map:
		entries := make(fieldTexts)
		for key, entry := range v.Range {
			entries[key.String()] = valueText(entry)
		}
		return formatInBraces(entries)
	case protoreflect.Message:
		return formatInBraces(fieldsOf(v.Interface()))
	case []byte:
		if len(v) == common.AddressLength {
			return common.BytesToAddress(v).Hex()
		}
		return httpserver.Hex(v)
	case string:
		return strconv.Quote(v)
	default:
		return fmt.Sprint(v)
	}
}

func formatInBraces(f fieldTexts) string {
	var entries []string
	for _, name := range slices.Sorted(maps.Keys(f)) {
		entries = append(entries, name+": "+f[name])
	}
	return "{" + strings.Join(entries, ", ") + "}"
}
