package clouds

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/rsync"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

// A cluster provider can reach its Kubernetes clusters through rsync. That is not the Unix tool,
// but the deployment service of EMCO, the Edge Multi-Cluster Orchestrator.

// statusFromMonitor means that the status of CSRs comes from the monitor, which is EMCO's agent in
// the Kubernetes cluster.
const statusFromMonitor = "monitor"

func showProvider(c *httpserver.Call, p *fsmpb.ClusterProvider) wire.ClusterProvider {
	w := providerOf(p)
	if c.Caller.Limited() {
		w.Status = nil
	}
	return w
}

func providerOf(p *fsmpb.ClusterProvider) wire.ClusterProvider {
	w := wire.ClusterProvider{Metadata: metadataOf(p.GetMetadata())}
	if r := p.GetRsync(); r != nil {
		w.Status = &wire.ClusterProviderStatus{Rsync: r.GetAddress(), EtcdEndpoints: r.GetEtcdEndpoints()}
	}
	return w
}

func (s *Service) createProvider(c *httpserver.Call) (httpserver.Answer, error) {
	return s.putProvider(c, false)
}

func (s *Service) replaceProvider(c *httpserver.Call) (httpserver.Answer, error) {
	return s.putProvider(c, true)
}

func (s *Service) putProvider(c *httpserver.Call, replace bool) (httpserver.Answer, error) {
	body, err := httpserver.JSONBody(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	o, err := providers.objectFromRequest(c, body, replace)
	if err != nil {
		return httpserver.Answer{}, err
	}
	body.Take("status") // The status is ignored, so that clients can send back what they have read.
	var config *rsync.Config
	spec := body.Object("spec")
	if spec.Has("rsync") {
		config = readRsync(spec.Object("rsync"))
	}
	if err := cmp.Or(spec.Finish(true), body.Finish(true)); err != nil {
		return httpserver.Answer{}, err
	}
	o, err = s.storeProvider(c, &fsmpb.PutObject{Object: o, Replace: replace}, config)
	if err != nil {
		return httpserver.Answer{}, err
	}
	return providers.answerStored(o, replace), nil
}

func (s *Service) storeProvider(c *httpserver.Call, put *fsmpb.PutObject, config *rsync.Config) (*fsmpb.Object, error) {
	if config == nil {
		return httpserver.ProposeFor[*fsmpb.Object](c, fsmpb.NewCommand(put))
	}
	put.GetObject().GetProvider().Rsync = &fsmpb.Rsync{Address: config.Address, EtcdEndpoints: config.EtcdEndpoints}
	return httpserver.Await(c, func(ctx context.Context) (*fsmpb.Object, error) {
		secret, err := json.Marshal(config)
		if err != nil {
			return nil, err
		}
		defer clear(secret)
		return s.secrets.PutProvider(ctx, put, secret, c.Caller.Proto(), c.RequestID())
	})
}

func readRsync(o *jsonbody.Object) *rsync.Config {
	config := &rsync.Config{
		Address:       o.Text("address"),
		TLS:           readTLS(o, "tls"),
		EtcdEndpoints: o.Texts("etcdEndpoints"),
		EtcdTLS:       readTLS(o, "etcdTls"),
		EtcdUser:      o.Text("etcdUser"),
		EtcdPassword:  o.Text("etcdPassword"),
	}
	_ = o.Finish(true)
	if field, err := config.Check(); err != nil {
		o.Fail(field, "%v", err)
	}
	return config
}

func readTLS(parent *jsonbody.Object, name string) *rsync.TLS {
	if !parent.Has(name) {
		return nil
	}
	o := parent.Object(name)
	o.RefuseEmpty("ca", "all of the system's CAs would be trusted")
	t := &rsync.TLS{CA: o.Text("ca"), Certificate: o.Text("certificate"), Key: o.Text("key")}
	_ = o.Finish(true)
	return t
}

// parseKubeconfig parses an uploaded kubeconfig. If the cluster is reached through EMCO's rsync
// service, the credentials in the kubeconfig are discarded, because rsync has its own.
func parseKubeconfig(c *httpserver.Call, k *fsmpb.KubernetesCluster, file []byte) (kubeconfig.Cluster, error) {
	if c.Node().View().ClusterProvider(k.GetProvider()).GetRsync() != nil {
		return kubeconfig.ParseAddress(file)
	}
	return kubeconfig.Parse(file)
}

// readCSRStatus reads how the status of CSRs is observed in a cluster. If the spec omits the field,
// the cluster keeps its stored setting.
func readCSRStatus(c *httpserver.Call, spec *jsonbody.Object, k *fsmpb.KubernetesCluster) {
	switch source := spec.Text("csrStatus"); source {
	case "":
		k.Monitor = c.Node().View().KubernetesCluster(k.GetProvider(), k.GetMetadata().GetName()).GetMonitor()
	case "watch", statusFromMonitor:
		k.Monitor = source == statusFromMonitor
	default:
		spec.Fail("csrStatus", "%s is unknown: expected watch or monitor", problem.Quote(source))
	}
}
