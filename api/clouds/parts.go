package clouds

import (
	"encoding/json"
	"iter"
	"maps"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/apiresources"
)

// cloudParams lists the path parameters that identify a logical cloud.
var cloudParams = []string{projectParam, cloudParam}

var references = objectHandlers[*fsmpb.ClusterReference, wire.ClusterReference]{
	kindName: "cluster reference", parentParams: cloudParams, nameParam: referenceParam, awaitsTermination: true,
	guarded: true,
	all: func(v *fsm.View, parents []string) iter.Seq[*fsmpb.ClusterReference] {
		return v.ClusterReferences(parents[0], parents[1])
	},
	one: func(v *fsm.View, parents []string, name string) *fsmpb.ClusterReference {
		return v.ClusterReference(parents[0], parents[1], name)
	},
	fromObject: (*fsmpb.Object).GetReference,
	newObject: func(parents []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{Kind: &fsmpb.Object_Reference{
			Reference: &fsmpb.ClusterReference{Project: parents[0], Cloud: parents[1], Metadata: m},
		}}
	},
	readSpec:   readReference,
	show:       func(_ *httpserver.Call, r *fsmpb.ClusterReference) wire.ClusterReference { return referenceOf(r) },
	showStored: referenceOf,
}

func referenceOf(r *fsmpb.ClusterReference) wire.ClusterReference {
	return wire.ClusterReference{Metadata: metadataOf(r.GetMetadata()), Spec: wire.ClusterReferenceSpec{
		ClusterProvider: r.GetProvider(), Cluster: r.GetCluster(), LoadBalancerIP: r.GetLoadBalancerIp(),
	}}
}

func readReference(_ *httpserver.Call, body *jsonbody.Object, r *fsmpb.ClusterReference) error {
	spec := body.Object("spec")
	r.Provider = spec.Text("clusterProvider", "cluster-provider")
	checkName(spec, "clusterProvider", r.GetProvider())
	r.Cluster = spec.Text("cluster", "cluster-name")
	checkName(spec, "cluster", r.GetCluster())
	if spec.Text("certificate") != "" {
		spec.Fail("certificate", "must be empty: Keysteward uses only certificates that it has requested itself")
	}
	r.LoadBalancerIp = spec.Text("loadBalancerIP", "loadbalancer-ip")
	if ip := r.GetLoadBalancerIp(); ip != "" {
		if _, err := netip.ParseAddr(ip); err != nil {
			spec.Fail("loadBalancerIP", "invalid IP address %s", problem.Quote(ip))
		}
	}
	return spec.Finish(true)
}

var quotas = objectHandlers[*fsmpb.ClusterQuota, wire.ClusterQuota]{
	kindName: "cluster quota", parentParams: cloudParams, nameParam: "quota",
	all: func(v *fsm.View, parents []string) iter.Seq[*fsmpb.ClusterQuota] {
		return v.ClusterQuotas(parents[0], parents[1])
	},
	one: func(v *fsm.View, parents []string, name string) *fsmpb.ClusterQuota {
		return v.ClusterQuota(parents[0], parents[1], name)
	},
	fromObject: (*fsmpb.Object).GetQuota,
	newObject: func(parents []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{Kind: &fsmpb.Object_Quota{
			Quota: &fsmpb.ClusterQuota{Project: parents[0], Cloud: parents[1], Metadata: m},
		}}
	},
	readSpec:   readQuota,
	show:       func(_ *httpserver.Call, q *fsmpb.ClusterQuota) wire.ClusterQuota { return quotaOf(q) },
	showStored: quotaOf,
}

func quotaOf(q *fsmpb.ClusterQuota) wire.ClusterQuota {
	return wire.ClusterQuota{Metadata: metadataOf(q.GetMetadata()), Spec: q.GetHard()}
}

// readQuota reads the hard limits of a ResourceQuota.
func readQuota(_ *httpserver.Call, body *jsonbody.Object, q *fsmpb.ClusterQuota) error {
	spec := body.Object("spec")
	q.Hard = spec.TextMap()
	if len(q.GetHard()) == 0 {
		body.Fail("spec", "required: expected at least one limit, such as \"limits.cpu\": \"4\"")
	}
	for _, name := range slices.Sorted(maps.Keys(q.GetHard())) {
		if wrong := validation.IsQualifiedName(name); len(wrong) > 0 {
			spec.Fail(problem.QuoteName(name), "invalid resource name: %s", wrong[0])
		}
		if err := apiresources.CheckQuota(name); err != nil {
			spec.Fail(problem.QuoteName(name), "%v", err)
		}
		amount := readQuantity(spec, name, q.GetHard()[name])
		if apiresources.IsCount(name) && amount.MilliValue()%1000 != 0 {
			spec.Fail(problem.QuoteName(name), "%s is not a whole number", problem.Quote(q.GetHard()[name]))
		}
	}
	return body.Finish(false)
}

var keyValues = objectHandlers[*fsmpb.KeyValues, wire.KeyValues]{
	kindName: "key-values", parentParams: cloudParams, nameParam: "keyValuesName",
	all: func(v *fsm.View, parents []string) iter.Seq[*fsmpb.KeyValues] {
		return v.AllKeyValues(parents[0], parents[1])
	},
	one: func(v *fsm.View, parents []string, name string) *fsmpb.KeyValues {
		return v.KeyValues(parents[0], parents[1], name)
	},
	fromObject: (*fsmpb.Object).GetKeyValues,
	newObject: func(parents []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{Kind: &fsmpb.Object_KeyValues{
			KeyValues: &fsmpb.KeyValues{Project: parents[0], Cloud: parents[1], Metadata: m},
		}}
	},
	readSpec: func(_ *httpserver.Call, body *jsonbody.Object, kv *fsmpb.KeyValues) error {
		spec := body.Object("spec")
		kv.Pairs = spec.Objects("kv")
		return spec.Finish(true)
	},
	show:       func(_ *httpserver.Call, kv *fsmpb.KeyValues) wire.KeyValues { return keyValuesOf(kv) },
	showStored: keyValuesOf[*fsmpb.KeyValues],
}

// hasPairs is a message with key-value pairs, which belongs to a cloud or to a Kubernetes cluster.
type hasPairs interface {
	hasMetadata
	GetPairs() []string
}

func keyValuesOf[P hasPairs](kv P) wire.KeyValues {
	w := wire.KeyValues{Metadata: metadataOf(kv.GetMetadata()), Spec: wire.KeyValuesSpec{Kv: []json.RawMessage{}}}
	for _, pair := range kv.GetPairs() {
		w.Spec.Kv = append(w.Spec.Kv, json.RawMessage(pair))
	}
	return w
}
