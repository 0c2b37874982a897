package clouds

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	controller "github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

var kubernetesClusters = objectHandlers[*fsmpb.KubernetesCluster, wire.KubernetesCluster]{
	kindName: "Kubernetes cluster", parentParams: []string{providerParam}, nameParam: clusterParam,
	all: func(v *fsm.View, parents []string) iter.Seq[*fsmpb.KubernetesCluster] {
		return v.KubernetesClusters(parents[0])
	},
	one: func(v *fsm.View, parents []string, name string) *fsmpb.KubernetesCluster {
		return v.KubernetesCluster(parents[0], name)
	},
	fromObject: (*fsmpb.Object).GetCluster,
	newObject: func(parents []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{Kind: &fsmpb.Object_Cluster{
			Cluster: &fsmpb.KubernetesCluster{Provider: parents[0], Metadata: m},
		}}
	},
	show: func(c *httpserver.Call, k *fsmpb.KubernetesCluster) wire.KubernetesCluster {
		// Callers with restricted access, for example to certain projects, see only the metadata.
		// They need the Kubernetes cluster's name to add it to their logical clouds.
		if c.Caller.Limited() {
			return wire.KubernetesCluster{Metadata: metadataOf(k.GetMetadata())}
		}
		w := kubernetesClusterOf(k)
		w.Status.Created = httpserver.Time(c.View.RegisteredAt(k.GetProvider(), k.GetMetadata().GetName()))
		return w
	},
	showStored: kubernetesClusterOf,
}

// kubernetesClusterOf converts a cluster for the API, without its kubeconfig.
func kubernetesClusterOf(k *fsmpb.KubernetesCluster) wire.KubernetesCluster {
	w := wire.KubernetesCluster{Metadata: metadataOf(k.GetMetadata()), Status: wire.KubernetesClusterStatus{
		Server: k.GetServer(), Authority: k.GetAuthority() != "", TLSServerName: k.GetTlsServerName(),
		State: "unknown", Reason: healthReason(k), UserCredential: fsm.UserCredentialText(k.GetUserCredential()),
	}}
	if h := k.GetHealth(); h != nil {
		w.Status.State = cmp.Or(h.GetCode(), "ready")
		w.Status.Version = h.GetVersion()
		w.Status.CredentialExpires = httpserver.Time(h.GetExpiresWallMs())
	}
	if k.GetMonitor() {
		w.Spec.CSRStatus = statusFromMonitor
	}
	if k.GetUserEndpoint() != "" {
		w.Spec.UserEndpoint = new(k.GetUserEndpoint())
	}
	return w
}

// healthReason returns why the leader cannot use a cluster, or the zero value if no problem is
// recorded.
func healthReason(k *fsmpb.KubernetesCluster) wire.WaitReason {
	h := k.GetHealth()
	if h.GetCode() == "" {
		return wire.WaitReason{}
	}
	return wire.WaitReason{Code: h.GetCode(), Message: h.GetDetail(), Since: httpserver.Time(h.GetSinceWallMs())}
}

// readClusterSpec reads the spec of a Kubernetes cluster. If the spec has no user endpoint, the
// endpoint that is already stored for the cluster is kept.
func readClusterSpec(c *httpserver.Call, spec *jsonbody.Object, k *fsmpb.KubernetesCluster) {
	const maxURL = 2048
	k.UserEndpoint = c.Node().View().KubernetesCluster(k.GetProvider(), k.GetMetadata().GetName()).GetUserEndpoint()
	readCSRStatus(c, spec, k)
	if spec.Has("userEndpoint") {
		k.UserEndpoint = spec.Text("userEndpoint")
	}
	if text := k.GetUserEndpoint(); text != "" {
		u, err := url.Parse(text)
		isServerURL := err == nil && u.Scheme == "https" && u.Hostname() != "" && u.User == nil
		if !isServerURL || len(text) > maxURL || strings.ContainsAny(text, "?# ") {
			spec.Fail("userEndpoint",
				"expected a URL such as https://kubernetes.example.com:6443, without user or query")
		}
	}
	checkGitOps(spec.Object("gitOps"))
	_ = spec.Finish(true)
}

// checkGitOps rejects GitOps settings. Empty GitOps fields are accepted, because EMCO includes them
// for clusters that use a kubeconfig.
func checkGitOps(o *jsonbody.Object) {
	for _, field := range []string{"gitOpsType", "gitOpsReferenceObject", "gitOpsResourceObject"} {
		if o.Text(field) != "" {
			o.Fail(field,
				"GitOps clusters are not supported: register the cluster with a kubeconfig and without gitOps")
		}
	}
	_ = o.Finish(true)
}

func (s *Service) checkCluster(c *httpserver.Call) (httpserver.Answer, error) {
	return answerCheck(c, s.clusters.Check)
}

func (s *Service) moveClouds(c *httpserver.Call) (httpserver.Answer, error) {
	live, err := s.liveClusters()
	if err != nil {
		return httpserver.Answer{}, err
	}
	return answerCheck(c, func(ctx context.Context, provider, cluster string) controller.Report {
		return live.MoveClouds(ctx, provider, cluster, c.Caller.Proto())
	})
}

// answerCheck runs a check of the Kubernetes cluster in the path, and answers with its report.
func answerCheck(
	c *httpserver.Call, check func(context.Context, string, string) controller.Report,
) (httpserver.Answer, error) {
	parents, name, err := kubernetesClusters.namesInPath(c, true)
	if err == nil {
		err = c.Barrier()
	}
	if err != nil {
		return httpserver.Answer{}, err
	}
	if c.Node().View().KubernetesCluster(parents[0], name) == nil {
		return httpserver.Answer{}, problem.New(problem.NotFound, "Kubernetes cluster %s does not exist", name)
	}
	r := check(c.Context(), parents[0], name)
	// If this node lost its leadership meanwhile, the caller must ask the next leader instead of
	// blaming the Kubernetes cluster.
	if len(r.Problems) > 0 {
		if err := c.Barrier(); err != nil {
			return httpserver.Answer{}, err
		}
	}
	w := wire.ClusterCheck{
		Usable: len(r.Problems) == 0, Version: r.Version, UserCredential: fsm.UserCredentialText(r.Credential),
		Problems: []wire.WaitReason{}, Notes: append([]string{}, r.Notes...), MovedClouds: r.Moved,
	}
	for _, p := range r.Problems {
		w.Problems = append(w.Problems, wire.WaitReason{Code: p.Code, Message: p.Detail})
	}
	return httpserver.OK(w), nil
}

func (s *Service) createCluster(c *httpserver.Call) (httpserver.Answer, error) {
	return s.putCluster(c, false)
}

func (s *Service) replaceCluster(c *httpserver.Call) (httpserver.Answer, error) {
	return s.putCluster(c, true)
}

// putCluster registers a Kubernetes cluster or replaces its kubeconfig.
func (s *Service) putCluster(c *httpserver.Call, replace bool) (httpserver.Answer, error) {
	form, err := readClusterForm(c.Response(), c.Request())
	if err != nil {
		return httpserver.Answer{}, err
	}
	defer clear(form.file)
	o, err := kubernetesClusters.objectFromRequest(c, form.metadata, replace)
	if err != nil {
		return httpserver.Answer{}, err
	}
	readClusterSpec(c, form.metadata.Object("spec"), o.GetCluster())
	if err := form.metadata.Finish(true); err != nil {
		return httpserver.Answer{}, err
	}
	registered, err := parseKubeconfig(c, o.GetCluster(), form.file)
	if err != nil {
		return httpserver.Answer{}, badKubeconfig(err)
	}
	k := o.GetCluster()
	k.Server = registered.Server
	k.Authority = string(registered.CA)
	k.TlsServerName = registered.TLSServerName
	canonical := registered.Canonical()
	defer clear(canonical)
	kept, err := httpserver.Await(c, func(ctx context.Context) (*fsmpb.Object, error) {
		return s.secrets.PutCluster(ctx, &fsmpb.PutObject{Object: o, Replace: replace}, canonical,
			c.Caller.Proto(), c.RequestID())
	})
	if err != nil {
		return httpserver.Answer{}, err
	}
	return kubernetesClusters.answerStored(kept, replace), nil
}

// badKubeconfig converts a kubeconfig error to a problem for the caller. The problem does not quote
// any secrets.
func badKubeconfig(err error) error {
	var refused *kubeconfig.Refused
	if !errors.As(err, &refused) {
		return problem.BadField("file", "not a usable kubeconfig")
	}
	if refused.Field == "" {
		return problem.BadField("file", "%s", refused.Reason)
	}
	return problem.BadField("file", "%s: %s", refused.Field, refused.Reason)
}
