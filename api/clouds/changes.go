package clouds

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// pendingChanges lists the edits to an instantiated cloud that have not been rolled out yet. It
// compares the cloud's current settings with its plan, which is the version that is applied to the
// clusters.
func pendingChanges(v *fsm.View, k *fsmpb.LogicalCloud) []wire.CloudChange {
	if !fsm.IsUp(k) || k.GetAdmin() {
		return nil
	}
	project := k.GetProject()
	name := k.GetMetadata().GetName()
	plan := k.GetPlan()
	plannedAt := make(map[string]string)
	wantedAt := make(map[string]string)
	for _, reference := range plan.GetReferences() {
		row := v.Certificate(project, name, reference)
		plannedAt[reference] = row.GetProvider() + "/" + row.GetCluster()
	}
	for r := range v.ClusterReferences(project, name) {
		wantedAt[metadataName(r)] = r.GetProvider() + "/" + r.GetCluster()
	}
	var restored []wire.CloudChange
	if k.GetDisputed() != nil {
		restored = append(restored, wire.CloudChange{Kind: wire.CloudChangeRestore, Change: "changed"})
	}
	return slices.Concat(
		restored,
		diffEntries("reference", plannedAt, wantedAt, equalStrings),
		diffEntries("permission", byName(slices.Values(plan.GetPermissions()), metadataName),
			byName(v.UserPermissions(project, name), metadataName), equalMessages),
		diffEntries("quota", byName(slices.Values(plan.GetQuotas()), metadataName),
			byName(v.ClusterQuotas(project, name), metadataName), equalMessages),
		changedSettings(fsm.PlannedSettings(k), fsm.WantedSettings(k)),
	)
}

func changedSettings(planned, wanted *fsmpb.CloudSettings) []wire.CloudChange {
	users := func(s *fsmpb.CloudSettings) map[string]*fsmpb.CloudUser {
		return byName(slices.Values(s.GetUsers()), (*fsmpb.CloudUser).GetName)
	}
	groups := func(s *fsmpb.CloudSettings) map[string]string {
		return byName(slices.Values(s.GetGroups()), strings.Clone)
	}
	roles := func(s *fsmpb.CloudSettings) map[string]*fsmpb.ClusterRoleGrant {
		return byName(slices.Values(s.GetClusterRoles()), (*fsmpb.ClusterRoleGrant).GetName)
	}
	list := slices.Concat(
		diffEntries("user", users(planned), users(wanted), func(_, _ *fsmpb.CloudUser) bool { return true }),
		diffEntries("identity", identitiesIn(planned), identitiesIn(wanted), equalMessages),
		diffEntries("group", groups(planned), groups(wanted), equalStrings),
		diffEntries("cluster-role", roles(planned), roles(wanted), equalMessages),
		diffEntries("label", planned.GetLabels(), wanted.GetLabels(), equalStrings),
		diffEntries("annotation", planned.GetAnnotations(), wanted.GetAnnotations(), equalStrings),
		diffEntries("default-request", planned.GetDefaultRequests(), wanted.GetDefaultRequests(), equalStrings),
		diffEntries("default-limit", planned.GetDefaultLimits(), wanted.GetDefaultLimits(), equalStrings),
	)
	if planned.GetExpirationSeconds() != wanted.GetExpirationSeconds() {
		list = append(list, wire.CloudChange{Kind: "expiration", Change: "changed"})
	}
	if planned.GetUsers()[0].GetName() != wanted.GetUsers()[0].GetName() {
		list = append(list, wire.CloudChange{Kind: "default-user", Change: "changed"})
	}
	return list
}

// diffEntries lists the entries that were removed, added or changed between planned and wanted. The
// removals come first.
func diffEntries[T any](kind string, planned, wanted map[string]T, same func(T, T) bool) []wire.CloudChange {
	var list []wire.CloudChange
	for _, name := range slices.Sorted(maps.Keys(planned)) {
		if _, isWanted := wanted[name]; !isWanted {
			list = append(list, wire.CloudChange{Kind: kind, Name: name, Change: "removed"})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		switch old, existed := planned[name]; {
		case !existed:
			list = append(list, wire.CloudChange{Kind: kind, Name: name, Change: "added"})
		case !same(old, wanted[name]):
			list = append(list, wire.CloudChange{Kind: kind, Name: name, Change: "changed"})
		}
	}
	return list
}

func byName[T any](all iter.Seq[T], name func(T) string) map[string]T {
	m := make(map[string]T)
	for o := range all {
		m[name(o)] = o
	}
	return m
}

func metadataName[P hasMetadata](o P) string { return o.GetMetadata().GetName() }

func equalStrings(a, b string) bool { return a == b }

func equalMessages[T proto.Message](a, b T) bool { return proto.Equal(a, b) }
