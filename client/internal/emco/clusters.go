package emco

import (
	"cmp"
	"context"
	"fmt"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

type cluster struct {
	Metadata wire.ObjectMetadata `json:"metadata"`
	Spec     struct {
		GitOps struct {
			Type string `json:"gitOpsType"`
		} `json:"gitOps"`
	} `json:"spec"`
}

func (im *importer) provider(ctx context.Context, m wire.ObjectMetadata) {
	e, existing := copyObject(ctx, im, im.to.ClusterProviders(), "provider", parent{}, m.Name,
		wire.ClusterProvider{Metadata: m})
	if e.Result == Failed {
		return
	}
	to := im.to.KubernetesClusters(m.Name)
	list := im.from.CLM + "/cluster-providers/" + m.Name + "/clusters"
	for k := range listObjects[cluster](ctx, im, list) {
		name := k.Metadata.Name
		address := list + "/" + name
		if !im.cluster(ctx, m.Name, existing.Status != nil, address, k) {
			continue
		}
		im.usable[m.Name+"/"+name] = true
		in := parent{prefix: m.Name + "/" + name + "/"}
		for label := range listObjects[wire.ClusterLabel](ctx, im, address+"/labels") {
			copyObject(ctx, im, to.Labels(name), "label", in, label.ClusterLabel, label)
		}
		im.keyValues(ctx, to.KeyValues(name), in, address)
	}
}

// cluster imports a cluster, and reports whether clouds can refer to it. A cluster that is already
// registered is not replaced, so its kubeconfig in EMCO does not have to be usable.
func (im *importer) cluster(ctx context.Context, provider string, viaRsync bool, address string, k cluster) bool {
	to := im.to.KubernetesClusters(provider)
	name := k.Metadata.Name
	e := im.add("cluster", provider+"/"+name)
	if err := client.CheckObject("cluster", name); err != nil {
		e.end(Failed, err.Error())
		return false
	}
	file, kubeconfigErr := im.kubeconfig(ctx, address, k)
	defer clear(file)
	server, parseErr := kubeconfig.ParseAddress(file)
	if !viaRsync {
		_, parseErr = kubeconfig.Parse(file)
	}
	kubeconfigErr = cmp.Or(kubeconfigErr, parseErr)
	switch existing, err := to.Get(ctx, name); {
	case err == nil:
		compareCluster(e, k, server.Server, existing)
	case !client.IsType(err, client.TypeNotFound):
		im.fail(e, err)
	case kubeconfigErr != nil:
		e.end(Failed, kubeconfigErr.Error(),
			"register it with keysteward clouds clusters register, then repeat the import")
	case im.dryRun:
		e.end(New, "API server "+server.Server)
	default:
		e.end(Created, "API server "+server.Server)
		if _, err := to.Register(ctx, k.Metadata, file); err != nil {
			im.fail(e, err)
		}
	}
	return e.Result != Failed
}

func (im *importer) kubeconfig(ctx context.Context, address string, k cluster) ([]byte, error) {
	if kind := k.Spec.GitOps.Type; kind != "" {
		return nil, fmt.Errorf("EMCO manages this cluster through GitOps (%.32q) and has no kubeconfig for it", kind)
	}
	return im.get(ctx, address, "application/octet-stream")
}

// compareCluster compares EMCO's cluster with the registered cluster of the same name. It marks the
// entry as failed if their API servers differ, because clouds would then be applied to the wrong
// cluster.
func compareCluster(e *Entry, k cluster, server string, existing wire.KubernetesCluster) {
	e.compare(withMetadata{k.Metadata}, withMetadata{existing.Metadata})
	isUserEndpoint := existing.Spec.UserEndpoint != nil && server == *existing.Spec.UserEndpoint
	switch {
	case server == "":
		e.Notes = append(e.Notes, "EMCO reported no API server to compare with "+existing.Status.Server)
	case server != existing.Status.Server && !isUserEndpoint:
		e.end(Failed, fmt.Sprintf("its API server is %s in EMCO, but %s in Keysteward: if both are the same "+
			"cluster, add its references with keysteward clouds references add", server, existing.Status.Server))
	}
}
