// Package clouds serves the API under /v2: projects, Kubernetes clusters, logical clouds and
// everything below them, and the kubeconfigs of their users. The API is compatible with EMCO, the
// Edge Multi-Cluster Orchestrator.
package clouds

import (
	"context"
	"iter"
	"net/http"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	controller "github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/clouds/apiresources"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// Secrets encrypts and decrypts the secrets of logical clouds. On a sealed node, its errors wrap
// [node.ErrSealed].
type Secrets interface {
	// PutCluster encrypts the kubeconfig and adds it to the Kubernetes cluster in put. It then
	// proposes put on behalf of the caller, and returns the stored object. It does not zero the
	// kubeconfig.
	PutCluster(
		ctx context.Context, put *fsmpb.PutObject, kubeconfig []byte, caller *fsmpb.Caller, requestID string,
	) (*fsmpb.Object, error)
	// PutProvider encrypts config, the settings for connecting to rsync (EMCO's deployment service,
	// not the Unix tool), and adds it to the cluster provider in put. It then proposes put on
	// behalf of the caller, and returns the stored object.
	PutProvider(
		ctx context.Context, put *fsmpb.PutObject, config []byte, caller *fsmpb.Caller, requestID string,
	) (*fsmpb.Object, error)
	// CloudKey decrypts the private key of a cloud (PKCS#8, DER). The caller must zero the key
	// after use.
	CloudKey(ctx context.Context, cloud *fsmpb.LogicalCloud) ([]byte, error)
}

// Clusters are the leader's connections to Kubernetes clusters; see [controller.Controller].
type Clusters interface {
	// Check tests the connection to a cluster, Keysteward's permissions there, and the cluster's
	// certificate signer.
	Check(ctx context.Context, provider, cluster string) controller.Report
	// Catalog returns the API resources and ClusterRoles of a cluster, or nil if the cluster does
	// not answer. Unless fresh is set, the result may come from a cache.
	Catalog(ctx context.Context, provider, cluster string, fresh bool) *apiresources.Catalog
	// Token requests a service-account token for a user of a cloud. row is the record that
	// identifies the user and the Kubernetes cluster.
	Token(ctx context.Context, row *fsmpb.Certificate) (string, error)
}

// liveClusters is an optional extension of [Clusters], which is a released interface and cannot
// gain methods. The routes that need these methods answer 404 if an implementation lacks them.
type liveClusters interface {
	MoveClouds(ctx context.Context, provider, cluster string, caller *fsmpb.Caller) controller.Report
	NamespaceFate(
		ctx context.Context, view *fsm.View, row *fsmpb.Certificate, o controller.RemovalOptions,
	) controller.NamespaceFate
}

var _ liveClusters = (*controller.Controller)(nil)

func (s *Service) liveClusters() (liveClusters, error) {
	live, ok := s.clusters.(liveClusters)
	if !ok {
		return nil, problem.New(problem.NotFound, "this server does not support the operation")
	}
	return live, nil
}

// minExpiration and maxExpiration bound the lifetime of a certificate, in seconds. Kubernetes
// requires at least 600 seconds, and the maximum is ten years. maxLabels is the maximum number of
// labels on a cloud's namespace.
const (
	minExpiration = 600
	maxExpiration = 10 * 365 * 24 * 60 * 60
	maxLabels     = 64
)

var clouds = objectHandlers[*fsmpb.LogicalCloud, wire.LogicalCloud]{
	kindName:          "logical cloud",
	parentParams:      []string{projectParam},
	nameParam:         cloudParam,
	guarded:           true,
	awaitsTermination: true,
	all: func(v *fsm.View, parents []string) iter.Seq[*fsmpb.LogicalCloud] {
		return v.Clouds(parents[0])
	},
	one: func(v *fsm.View, parents []string, name string) *fsmpb.LogicalCloud {
		return v.Cloud(parents[0], name)
	},
	fromObject: (*fsmpb.Object).GetCloud,
	newObject: func(parents []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: &fsmpb.LogicalCloud{Project: parents[0], Metadata: m}}}
	},
	readSpec: readCloud,
	show: func(_ *httpserver.Call, k *fsmpb.LogicalCloud) wire.LogicalCloud {
		w := cloudOf(k)
		w.Status = wire.LogicalCloudSummary{State: cloudState(k), Generation: httpserver.Int(k.GetGeneration())}
		return w
	},
	showStored: cloudOf,
}

func cloudOf(k *fsmpb.LogicalCloud) wire.LogicalCloud {
	if k.GetAdmin() {
		return adminCloudOf(k)
	}
	w := wire.LogicalCloud{Metadata: metadataOf(k.GetMetadata()), Spec: wire.LogicalCloudSpec{
		Namespace: k.GetNamespace(), Level: "1", Labels: k.GetLabels(), Annotations: k.GetAnnotations(),
		User:         wire.CloudUser{UserName: k.GetUser(), Type: "certificate"},
		KeyAlgorithm: wire.KeyAlgorithm(k.GetAlgorithm()), ExpirationSeconds: int64(k.GetExpirationSeconds()),
		Users: k.GetUsers(), Groups: k.GetGroups(), ClusterRoles: clusterRolesOf(k), Identities: identitiesOf(k),
		DefaultRequests: k.GetDefaultRequests(), DefaultLimits: k.GetDefaultLimits(),
	}}
	// The default has no value, so that sending back what was read never orders a deletion.
	if k.GetKeepNamespace() || k.GetDeleteNamespace() {
		w.Spec.KeepNamespace = new(k.GetKeepNamespace())
	}
	return w
}

func cloudState(k *fsmpb.LogicalCloud) wire.CloudState {
	return wire.CloudState(fsm.StateText(k.GetState()))
}

// readCloud reads the spec of a logical cloud.
func readCloud(c *httpserver.Call, body *jsonbody.Object, k *fsmpb.LogicalCloud) error {
	body.Take("status") // The status is ignored, so that clients can send back what they have read.
	spec := body.Object("spec")
	switch level := spec.Text("level"); level {
	case "", "1":
	case "0":
		return readAdminCloud(spec, k)
	default:
		spec.Fail("level", `%s is not supported: the level must be "0" or "1"`, problem.Quote(level))
	}
	k.Namespace = spec.Text("namespace")
	if k.GetNamespace() == "" {
		spec.Fail("namespace", "required: specify the namespace that the cloud uses in each cluster")
	}
	checkCloudNamespace(spec, k.GetNamespace())
	user := spec.Object("user")
	k.User = user.Text("userName", "user-name")
	if err := certificate.CheckUser(k.GetUser()); err != nil {
		user.Fail("userName", "%v", err)
	}
	if kind := user.Text("type"); kind != "" && kind != "certificate" {
		user.Fail("type", "%s is not supported: the type must be \"certificate\"", problem.Quote(kind))
	}
	_ = user.Finish(true)
	readMembers(spec, k)
	k.Identities = readIdentities(c, spec, k)
	stored := c.Node().View().Cloud(k.GetProject(), k.GetMetadata().GetName())
	k.Labels = readLabels(c, spec, stored)
	k.Annotations = readAnnotations(spec)
	readKeepNamespace(spec, k, stored)
	readDefaults(spec, k)
	algorithm, err := certificate.ParseAlgorithm(spec.Text("keyAlgorithm"))
	if err != nil {
		spec.Fail("keyAlgorithm", "must be ECDSA-P256, RSA-4096 or Ed25519")
	}
	k.Algorithm = string(algorithm)
	spec.RefuseEmpty("expirationSeconds", "certificates would be valid for as long as the signer allows")
	life := spec.Number("expirationSeconds")
	if life != 0 && (life < minExpiration || life > maxExpiration) {
		spec.Fail("expirationSeconds", "%d must be 0, or between %d and %d", life, minExpiration, maxExpiration)
		return body.Finish(true)
	}
	k.ExpirationSeconds = uint32(life) //nolint:gosec // within its bounds
	if err := spec.Finish(true); err != nil {
		return err
	}
	if err := mayHaveNamespace(c, k); err != nil {
		return err
	}
	if err := mayAnnotate(c, k); err != nil {
		return err
	}
	return maySetPodSecurity(c, k)
}

// readKeepNamespace reads keepNamespace. An omission never deletes more: it leaves a stored true,
// because a client may not know the field, and it clears a stored false.
func readKeepNamespace(spec *jsonbody.Object, k, stored *fsmpb.LogicalCloud) {
	if stored == nil {
		spec.RefuseEmpty(keepNamespaceParam, "the namespace could be deleted with the cloud")
	}
	written := spec.HasValue(keepNamespaceParam)
	k.KeepNamespace = spec.FlagOr(keepNamespaceParam, stored.GetKeepNamespace())
	k.DeleteNamespace = written && !k.GetKeepNamespace()
}

// checkCloudNamespace rejects namespaces that a cloud cannot have.
func checkCloudNamespace(o *jsonbody.Object, namespace string) {
	switch {
	case !naming.IsLabel(namespace):
		o.Fail("namespace",
			"expected an RFC 1123 label: 1 to 63 of a-z 0-9 -, starting and ending with a letter or digit")
	case namespace == controller.AccountNamespace:
		o.Fail("namespace", "%s is reserved for the service accounts of users", namespace)
	case strings.HasPrefix(namespace, "kube-"):
		o.Fail("namespace", "names with the prefix kube- are reserved by Kubernetes")
	}
}

// mayHaveNamespace checks that the caller may use the cloud's namespace. It only affects callers
// whose access is restricted, for example to certain projects or namespaces. Such a caller also
// cannot move a cloud to another namespace, because the cloud's user permissions would still apply
// to the old one.
func mayHaveNamespace(c *httpserver.Call, k *fsmpb.LogicalCloud) error {
	if !c.Caller.Limited() {
		return nil
	}
	if own := c.Caller.Namespaces; len(own) > 0 && !slices.Contains(own, k.GetNamespace()) {
		return c.DenyAccess("namespace " + k.GetNamespace())
	}
	old := c.Node().View().Cloud(k.GetProject(), k.GetMetadata().GetName())
	if old != nil && old.GetNamespace() != k.GetNamespace() && c.Request().Method == http.MethodPut {
		return c.Deny("limits", problem.New(problem.Forbidden,
			"%s is limited %s and cannot move a cloud out of namespace %s: delete and create it again",
			c.Caller.Name, c.Caller.Limits(), old.GetNamespace()))
	}
	return nil
}
