package clouds

import (
	"encoding/json"
	"iter"
	"maps"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/jsonbody"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/apiresources"
)

// ofCloud lists the path parameters that identify a logical cloud.
var ofCloud = []string{projectParam, cloudParam}

var references = objects[*fsmpb.ClusterReference, wire.ClusterReference]{
	what: "cluster reference", above: ofCloud, own: referenceParam, awaitsTermination: true,
	all: func(v *fsm.View, above []string) iter.Seq[*fsmpb.ClusterReference] {
		return v.ClusterReferences(above[0], above[1])
	},
	one: func(v *fsm.View, above []string, name string) *fsmpb.ClusterReference {
		return v.ClusterReference(above[0], above[1], name)
	},
	of: (*fsmpb.Object).GetReference,
	row: func(above []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{Kind: &fsmpb.Object_Reference{Reference: &fsmpb.ClusterReference{Project: above[0], Cloud: above[1], Metadata: m}}}
	},
	spec: readReference,
	show: func(_ *httpserver.Call, r *fsmpb.ClusterReference) wire.ClusterReference { return referenceOf(r) },
	echo: referenceOf,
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
		spec.Fail("certificate", "must be empty: only certificates that Keysteward requested are used")
	}
	r.LoadBalancerIp = spec.Text("loadBalancerIP", "loadbalancer-ip")
	if ip := r.GetLoadBalancerIp(); ip != "" {
		if _, err := netip.ParseAddr(ip); err != nil {
			spec.Fail("loadBalancerIP", "invalid IP address %s", problem.Quote(ip))
		}
	}
	return spec.Finish(true)
}

var quotas = objects[*fsmpb.ClusterQuota, wire.ClusterQuota]{
	what: "cluster quota", above: ofCloud, own: "quota",
	all: func(v *fsm.View, above []string) iter.Seq[*fsmpb.ClusterQuota] {
		return v.ClusterQuotas(above[0], above[1])
	},
	one: func(v *fsm.View, above []string, name string) *fsmpb.ClusterQuota {
		return v.ClusterQuota(above[0], above[1], name)
	},
	of: (*fsmpb.Object).GetQuota,
	row: func(above []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{Kind: &fsmpb.Object_Quota{Quota: &fsmpb.ClusterQuota{Project: above[0], Cloud: above[1], Metadata: m}}}
	},
	spec: readQuota,
	show: func(_ *httpserver.Call, q *fsmpb.ClusterQuota) wire.ClusterQuota { return quotaOf(q) },
	echo: quotaOf,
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
		if amount := readQuantity(spec, name, q.GetHard()[name]); apiresources.IsCount(name) && amount.MilliValue()%1000 != 0 {
			spec.Fail(problem.QuoteName(name), "%s is not a whole number", problem.Quote(q.GetHard()[name]))
		}
	}
	return body.Finish(false)
}

var keyValues = objects[*fsmpb.KeyValues, wire.KeyValues]{
	what: "key-values", above: ofCloud, own: "keyValuesName",
	all: func(v *fsm.View, above []string) iter.Seq[*fsmpb.KeyValues] {
		return v.AllKeyValues(above[0], above[1])
	},
	one: func(v *fsm.View, above []string, name string) *fsmpb.KeyValues {
		return v.KeyValues(above[0], above[1], name)
	},
	of: (*fsmpb.Object).GetKeyValues,
	row: func(above []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{Kind: &fsmpb.Object_KeyValues{KeyValues: &fsmpb.KeyValues{Project: above[0], Cloud: above[1], Metadata: m}}}
	},
	spec: func(_ *httpserver.Call, body *jsonbody.Object, kv *fsmpb.KeyValues) error {
		spec := body.Object("spec")
		kv.Pairs = spec.Objects("kv")
		return spec.Finish(true)
	},
	show: func(_ *httpserver.Call, kv *fsmpb.KeyValues) wire.KeyValues { return keyValuesOf(kv) },
	echo: keyValuesOf[*fsmpb.KeyValues],
}

// withPairs is a message with key-value pairs, which belongs to a cloud or to a Kubernetes cluster.
type withPairs interface {
	described
	GetPairs() []string
}

func keyValuesOf[P withPairs](kv P) wire.KeyValues {
	w := wire.KeyValues{Metadata: metadataOf(kv.GetMetadata()), Spec: wire.KeyValuesSpec{Kv: []json.RawMessage{}}}
	for _, pair := range kv.GetPairs() {
		w.Spec.Kv = append(w.Spec.Kv, json.RawMessage(pair))
	}
	return w
}
