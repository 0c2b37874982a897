package kubefile

import (
	"fmt"
	"maps"
	"slices"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

// WithFullNames renames the contexts, clusters and users of a received kubeconfig to USER@REFERENCE/PROJECT/CLOUD. The names
// must be unique because kubectl uses the first entry with each name when KUBECONFIG lists several files. A duplicate would
// hide a logical cloud, or send its credential to another cluster. Each context also stays available under its short name,
// USER@REFERENCE.
func WithFullNames(text []byte, origin Origin) ([]byte, error) {
	list, err := entries(text, Options{Origin: origin})
	if err != nil {
		return nil, err
	}
	config := clientcmdapi.NewConfig()
	for i, short := range list {
		e := short.withFullName()
		config.Contexts[short.name] = e.context
		config.Contexts[e.name] = e.context
		config.Clusters[e.name] = e.cluster
		config.AuthInfos[e.name] = e.user
		if i == 0 {
			config.CurrentContext = e.name
		}
	}
	written, err := clientcmd.Write(*config)
	if err != nil {
		return nil, fmt.Errorf("encode kubeconfig: %w", err)
	}
	return written, nil
}

// Join makes one kubeconfig of several results of [WithFullNames]. The first one has the current context, and any short name that
// occurs twice.
func Join(texts ...[]byte) ([]byte, error) {
	all := clientcmdapi.NewConfig()
	for _, text := range slices.Backward(texts) {
		one, err := kubeconfig.Load(text)
		if err != nil {
			return nil, fmt.Errorf("join kubeconfigs: %w", err)
		}
		maps.Copy(all.Contexts, one.Contexts)
		maps.Copy(all.Clusters, one.Clusters)
		maps.Copy(all.AuthInfos, one.AuthInfos)
		all.CurrentContext = one.CurrentContext
	}
	return clientcmd.Write(*all)
}

func (e entry) withFullName() entry {
	e.name += e.origin.suffix()
	e.context = e.context.DeepCopy()
	e.context.Cluster = e.name
	e.context.AuthInfo = e.name
	return e
}
