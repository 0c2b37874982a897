package clouds

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	authentication "k8s.io/api/authentication/v1"
	certificates "k8s.io/api/certificates/v1"
	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
	"github.com/keysteward/keysteward/node/pki/pkitest"
)

const (
	simulatedAdmin = "admin"
	csrPath        = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
	rbacPath       = "/apis/rbac.authorization.k8s.io/v1/namespaces/"
)

// simulatedCluster is a fake of the part of Kubernetes that a new logical cloud needs. It
// authenticates client certificates, stores objects, signs approved CSRs, and lets a user list pods
// if a Role allows it. TestOnKubernetes runs the same test on a real kube-apiserver.
type simulatedCluster struct {
	t       *testing.T
	ca      *pkitest.Authority
	decoder runtime.Decoder
	signed  chan *certificates.CertificateSigningRequest

	mu      sync.Mutex
	version int
	objects map[string]metav1.Object // The keys are URL paths.
}

// simulateCluster starts a simulatedCluster, and returns its administrator's kubeconfig.
func simulateCluster(t *testing.T) []byte {
	t.Helper()
	scheme := runtime.NewScheme()
	groups := runtime.NewSchemeBuilder(certificates.AddToScheme, core.AddToScheme, rbac.AddToScheme)
	require.NoError(t, groups.AddToScheme(scheme))
	k := &simulatedCluster{
		t:       t,
		ca:      pkitest.NewAuthority(t, "kubernetes"),
		decoder: serializer.NewCodecFactory(scheme).UniversalDeserializer(),
		signed:  make(chan *certificates.CertificateSigningRequest, 16),
		objects: map[string]metav1.Object{},
	}
	routes := http.NewServeMux()
	routes.HandleFunc("POST /apis/authentication.k8s.io/v1/selfsubjectreviews", k.reviewSelf)
	routes.HandleFunc("GET /api/v1/namespaces/{namespace}/pods", k.listPods)
	routes.HandleFunc("GET "+csrPath, k.watchRequests)
	routes.HandleFunc("/", k.serveObject)
	server := httptest.NewUnstartedServer(routes)
	server.TLS = &tls.Config{
		Certificates: []tls.Certificate{k.ca.Pair(t, []string{"127.0.0.1"})},
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    k.ca.Pool(),
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	admin := kubeconfig.Entry{Reference: "simulated", Cluster: kubeconfig.Public{Server: server.URL, CA: k.ca.PEM()}}
	admin.Certificate, admin.Key = k.ca.Issue(t, nil, pkitest.Named(simulatedAdmin))
	text, err := kubeconfig.Render(simulatedAdmin, "default", []kubeconfig.Entry{admin})
	require.NoError(t, err)
	return text
}

func callerOf(r *http.Request) string { return r.TLS.PeerCertificates[0].Subject.CommonName }

func (k *simulatedCluster) answer(w http.ResponseWriter, value any) {
	text, err := json.Marshal(value)
	if err != nil {
		k.t.Error(err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(text)
	_ = http.NewResponseController(w).Flush()
}

func (k *simulatedCluster) reviewSelf(w http.ResponseWriter, r *http.Request) {
	var review authentication.SelfSubjectReview
	review.Status.UserInfo.Username = callerOf(r)
	k.answer(w, review)
}

func (k *simulatedCluster) listPods(w http.ResponseWriter, r *http.Request) {
	k.mu.Lock()
	defer k.mu.Unlock()
	isCaller := func(s rbac.Subject) bool { return s.Kind == rbac.UserKind && s.Name == callerOf(r) }
	listsPods := func(p rbac.PolicyRule) bool {
		return slices.Contains(p.Resources, "pods") && slices.Contains(p.Verbs, "list")
	}
	for _, object := range k.objects {
		binding, ok := object.(*rbac.RoleBinding)
		if !ok || binding.Namespace != r.PathValue("namespace") || !slices.ContainsFunc(binding.Subjects, isCaller) {
			continue
		}
		role, ok := k.objects[rbacPath+binding.Namespace+"/roles/"+binding.RoleRef.Name].(*rbac.Role)
		if ok && slices.ContainsFunc(role.Rules, listsPods) {
			k.answer(w, core.PodList{})
			return
		}
	}
	w.WriteHeader(http.StatusForbidden)
}

// watchRequests serves one watcher. It begins with an empty list, and reports each CSR once it is
// signed.
func (k *simulatedCluster) watchRequests(w http.ResponseWriter, r *http.Request) {
	if !r.URL.Query().Has("watch") {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	k.answer(w, map[string]any{"type": "BOOKMARK", "object": certificates.CertificateSigningRequest{
		TypeMeta: metav1.TypeMeta{APIVersion: "certificates.k8s.io/v1", Kind: "CertificateSigningRequest"},
		ObjectMeta: metav1.ObjectMeta{
			ResourceVersion: "1",
			Annotations:     map[string]string{metav1.InitialEventsAnnotationKey: "true"},
		},
	}})
	for {
		select {
		case csr := <-k.signed:
			k.answer(w, map[string]any{"type": "ADDED", "object": csr})
		case <-r.Context().Done():
			return
		}
	}
}

func (k *simulatedCluster) serveObject(w http.ResponseWriter, r *http.Request) {
	assert.Equal(k.t, simulatedAdmin, callerOf(r))
	k.mu.Lock()
	defer k.mu.Unlock()
	object := k.objects[r.URL.Path]
	if r.Method != http.MethodGet {
		object = k.decode(r.Body)
	}
	if object == nil {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	switch r.Method {
	case http.MethodPost:
		k.store(path.Join(r.URL.Path, object.GetName()), object)
	case http.MethodPatch:
		k.store(r.URL.Path, object)
	case http.MethodPut:
		assert.Equal(k.t, path.Join(csrPath, object.GetName(), "approval"), r.URL.Path)
		k.store(path.Dir(r.URL.Path), object)
		k.signIfApproved(object.(*certificates.CertificateSigningRequest).DeepCopy())
	}
	k.answer(w, object)
}

// decode returns nil unless the body has an object of a known kind.
func (k *simulatedCluster) decode(body io.Reader) metav1.Object {
	text, _ := io.ReadAll(body)
	decoded, _, _ := k.decoder.Decode(text, nil, nil)
	object, _ := decoded.(metav1.Object)
	return object
}

func (k *simulatedCluster) store(at string, object metav1.Object) {
	k.version++
	object.SetResourceVersion(strconv.Itoa(k.version))
	object.SetUID(types.UID(path.Base(at)))
	k.objects[at] = object
}

func (k *simulatedCluster) signIfApproved(csr *certificates.CertificateSigningRequest) {
	approved := slices.ContainsFunc(csr.Status.Conditions,
		func(c certificates.CertificateSigningRequestCondition) bool {
			return c.Type == certificates.CertificateApproved && c.Status == core.ConditionTrue
		})
	if !approved || csr.Spec.SignerName != certificates.KubeAPIServerClientSignerName {
		return
	}
	block, _ := pem.Decode(csr.Spec.Request)
	request, err := x509.ParseCertificateRequest(block.Bytes)
	if assert.NoError(k.t, err) {
		csr.Status.Certificate = k.ca.SignRequest(k.t, request)
		k.store(path.Join(csrPath, csr.Name), csr)
		k.signed <- csr
	}
}
