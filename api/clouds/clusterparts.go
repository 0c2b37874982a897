package clouds

import (
	"encoding/json"
	"iter"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// clusterParams lists the path parameters that identify a Kubernetes cluster.
var clusterParams = []string{providerParam, clusterParam}

var clusterLabels = objectHandlers[*fsmpb.ClusterLabel, wire.ClusterLabel]{
	kindName: "cluster label", parentParams: clusterParams, nameParam: "label",
	all: func(v *fsm.View, parents []string) iter.Seq[*fsmpb.ClusterLabel] {
		return v.ClusterLabels(parents[0], parents[1])
	},
	one: func(v *fsm.View, parents []string, name string) *fsmpb.ClusterLabel {
		return v.ClusterLabel(parents[0], parents[1], name)
	},
	fromObject: (*fsmpb.Object).GetClusterLabel,
	newObject: func(parents []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{
			Kind: &fsmpb.Object_ClusterLabel{
				ClusterLabel: &fsmpb.ClusterLabel{Provider: parents[0], Cluster: parents[1], Metadata: m},
			},
		}
	},
	putCreates: true,
	readMetadata: func(body *jsonbody.Object) *fsmpb.Metadata {
		body.Object("metadata") // emcoctl sends empty metadata, which is ignored.
		name := body.Text("clusterLabel", "label-name")
		checkName(body, "clusterLabel", name)
		return &fsmpb.Metadata{Name: name}
	},
	readSpec:   noSpec[*fsmpb.ClusterLabel],
	show:       func(_ *httpserver.Call, l *fsmpb.ClusterLabel) wire.ClusterLabel { return clusterLabelOf(l) },
	showStored: clusterLabelOf,
}

func clusterLabelOf(l *fsmpb.ClusterLabel) wire.ClusterLabel {
	return wire.ClusterLabel{ClusterLabel: metadataName(l)}
}

// listClusters lists the Kubernetes clusters of a provider. With the parameter "label" it returns
// only the names of the clusters that have the label, as EMCO does.
func listClusters(c *httpserver.Call) (httpserver.Answer, error) {
	withLabels, err := c.Flag("withLabels")
	if err != nil {
		return httpserver.Answer{}, err
	}
	list, err := kubernetesClusters.listShown(c)
	provider := c.Param(providerParam)
	if label := c.Query.Get("label"); label != "" {
		names := []string{}
		for _, k := range list {
			if c.View.ClusterLabel(provider, k.Metadata.Name, label) != nil {
				names = append(names, k.Metadata.Name)
			}
		}
		return httpserver.OK(names), err
	}
	if withLabels {
		for i, k := range list {
			all := []wire.ClusterLabel{}
			for l := range c.View.ClusterLabels(provider, k.Metadata.Name) {
				all = append(all, clusterLabelOf(l))
			}
			list[i] = wire.KubernetesCluster{Metadata: k.Metadata, Labels: &all}
		}
	}
	return httpserver.OK(list), err
}

var clusterKeyValues = objectHandlers[*fsmpb.ClusterKeyValues, wire.KeyValues]{
	kindName: "key-values", parentParams: clusterParams, nameParam: "keyValuesName",
	all: func(v *fsm.View, parents []string) iter.Seq[*fsmpb.ClusterKeyValues] {
		return v.AllClusterKeyValues(parents[0], parents[1])
	},
	one: func(v *fsm.View, parents []string, name string) *fsmpb.ClusterKeyValues {
		return v.ClusterKeyValues(parents[0], parents[1], name)
	},
	fromObject: (*fsmpb.Object).GetClusterKeyValues,
	newObject: func(parents []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{
			Kind: &fsmpb.Object_ClusterKeyValues{ClusterKeyValues: &fsmpb.ClusterKeyValues{
				Provider: parents[0],
				Cluster:  parents[1],
				Metadata: m,
			}},
		}
	},
	readSpec: func(_ *httpserver.Call, body *jsonbody.Object, kv *fsmpb.ClusterKeyValues) error {
		spec := body.Object("spec")
		kv.Pairs = spec.Objects("kv")
		return spec.Finish(true)
	},
	show:       func(_ *httpserver.Call, kv *fsmpb.ClusterKeyValues) wire.KeyValues { return keyValuesOf(kv) },
	showStored: keyValuesOf[*fsmpb.ClusterKeyValues],
}

// getClusterKeyValues returns key-value pairs of a cluster. With the parameter "key" it returns
// only the first value of that key.
func getClusterKeyValues(c *httpserver.Call) (httpserver.Answer, error) {
	answer, err := clusterKeyValues.get(c)
	all, found := answer.Body.(wire.KeyValues)
	key := c.Query.Get("key")
	if !found || key == "" {
		return answer, err
	}
	for _, pair := range all.Spec.Kv {
		var values map[string]json.RawMessage
		if json.Unmarshal(pair, &values) == nil && values[key] != nil {
			return httpserver.OK(wire.KeyValue{Value: values[key]}), nil
		}
	}
	return httpserver.Answer{}, problem.New(problem.NotFound, "the key-value set %s has no key %s",
		all.Metadata.Name, problem.Quote(key))
}
