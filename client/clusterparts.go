package client

import (
	"slices"

	"github.com/keysteward/keysteward/api/wire"
)

// Labels returns the labels of a cluster. Keysteward only stores them.
func (k KubernetesClusters) Labels(cluster string) Objects[wire.ClusterLabel] {
	return ofCluster(k, cluster, "cluster label", "labels", func(l wire.ClusterLabel) string { return l.ClusterLabel })
}

// KeyValues returns the key-values of a cluster. Keysteward only stores them.
func (k KubernetesClusters) KeyValues(cluster string) Editable[wire.KeyValues] {
	return Editable[wire.KeyValues]{
		ofCluster(k, cluster, "key-values", "kv-pairs", func(kv wire.KeyValues) string { return kv.Metadata.Name }),
	}
}

func ofCluster[T any](k KubernetesClusters, cluster, what, segment string, name func(T) string) Objects[T] {
	o := k.objects
	return Objects[T]{
		c: o.c, what: what, path: o.path + "/" + cluster + "/" + segment, name: name,
		parent: slices.Concat(o.parent, []named{{o.what, cluster}}),
	}
}
