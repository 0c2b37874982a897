package kubetest

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	authentication "k8s.io/api/authentication/v1"
	v1 "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
	"github.com/keysteward/keysteward/node/pki/pkitest"
)

const simulatedAdmin = "admin"

// Simulated is the stand-in for the part of an API server that an ordinary day needs. It
// authenticates client certificates, stores objects, serves lists and watches, signs approved CSRs,
// reviews the tokens of pods, and lets a user list pods if a Role allows it. A request that it does
// not know, or that breaks one of the rules in simulatedrules.go, fails the test.
type Simulated struct {
	tb     testing.TB
	ca     *pkitest.Authority
	routes *http.ServeMux

	mu sync.Mutex
	// objects has the present objects. A stored object is never changed, but replaced.
	objects map[location]object
	// events has all changes. The resource version of an event is its index plus one.
	events []watchEvent
	// changed is closed and replaced at each change.
	changed chan struct{}
	tokens  map[string]authentication.TokenReviewStatus
}

// NewSimulated returns an API server with the namespace kube-system. It has no socket.
func NewSimulated(tb testing.TB) *Simulated {
	tb.Helper()
	k := &Simulated{
		tb:      tb,
		ca:      pkitest.NewAuthority(tb, "kubernetes"),
		routes:  http.NewServeMux(),
		objects: map[location]object{},
		changed: make(chan struct{}),
		tokens:  map[string]authentication.TokenReviewStatus{},
	}
	const resources = `{"kind":"APIGroupDiscoveryList","items":[{"versions":[{"resources":` +
		`[{"resource":"pods","scope":"Namespaced"}]}]}]}`
	k.routes.Handle("GET /version", constantJSON(`{"gitVersion":"v1.36.3"}`))
	k.routes.Handle("GET /api", constantJSON(resources))
	k.routes.Handle("GET /apis", constantJSON(`{"kind":"APIGroupDiscoveryList"}`))
	k.routes.Handle("GET /openid/v1/jwks", constantJSON(`{"keys":[]}`))
	k.routes.HandleFunc("POST /apis/authentication.k8s.io/v1/selfsubjectreviews", k.reviewSelf)
	k.routes.HandleFunc("POST /apis/authentication.k8s.io/v1/tokenreviews", k.reviewToken)
	k.routes.HandleFunc("/", k.serveObjects)
	k.Add(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceSystem}})
	return k
}

// Start serves on loopback until the test ends, and returns the administrator's kubeconfig.
func (k *Simulated) Start() []byte {
	k.tb.Helper()
	server := httptest.NewUnstartedServer(k)
	server.TLS = k.TLS()
	server.StartTLS()
	k.tb.Cleanup(server.Close)
	return k.Kubeconfig(server.URL)
}

// TLS returns the settings for a server on 127.0.0.1.
func (k *Simulated) TLS() *tls.Config {
	k.tb.Helper()
	return &tls.Config{
		MinVersion:   tls.VersionTLS12,
		Certificates: []tls.Certificate{k.ca.Pair(k.tb, []string{"127.0.0.1"})},
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    k.ca.Pool(),
	}
}

// Kubeconfig returns the administrator's kubeconfig for the server at this URL.
func (k *Simulated) Kubeconfig(url string) []byte {
	k.tb.Helper()
	admin := kubeconfig.Entry{Reference: "simulated", Cluster: kubeconfig.Public{Server: url, CA: k.ca.PEM()}}
	admin.Certificate, admin.Key = k.ca.Issue(k.tb, nil, pkitest.Named(simulatedAdmin))
	text, err := kubeconfig.Render(simulatedAdmin, "default", []kubeconfig.Entry{admin})
	require.NoError(k.tb, err)
	return text
}

// PodToken returns a token that is bound to a pod for an hour. Only a TokenReview can verify it.
func (k *Simulated) PodToken(pod *v1.Pod, audience string) string {
	claims := fmt.Appendf(nil,
		`{"aud":%q,"exp":%d,"kubernetes.io":{"namespace":%q,"pod":{"name":%q,"uid":%q},"serviceaccount":{"name":%q}}}`,
		audience, time.Now().Add(time.Hour).Unix(), pod.Namespace, pod.Name, pod.UID, pod.Spec.ServiceAccountName)
	encode := base64.RawURLEncoding.EncodeToString
	token := encode([]byte(`{"alg":"RS256"}`)) + "." + encode(claims) + "." + encode([]byte("signature"))
	user := authentication.UserInfo{
		Username: "system:serviceaccount:" + pod.Namespace + ":" + pod.Spec.ServiceAccountName,
		Extra: map[string]authentication.ExtraValue{
			"authentication.kubernetes.io/pod-name": {pod.Name},
			"authentication.kubernetes.io/pod-uid":  {string(pod.UID)},
		},
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.tokens[token] = authentication.TokenReviewStatus{Authenticated: true, Audiences: []string{audience}, User: user}
	return token
}

// ServeHTTP implements http.Handler. The request must have come through [Simulated.TLS].
func (k *Simulated) ServeHTTP(w http.ResponseWriter, r *http.Request) { k.routes.ServeHTTP(w, r) }

func callerOf(r *http.Request) string { return r.TLS.PeerCertificates[0].Subject.CommonName }

func constantJSON(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, text)
	}
}

func (k *Simulated) answer(w http.ResponseWriter, value any) {
	text, err := json.Marshal(value)
	if err != nil {
		k.tb.Errorf("encode an answer of Kubernetes: %v", err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(text)
	_ = http.NewResponseController(w).Flush()
}

// fail fails the test, and refuses the request.
func (k *Simulated) fail(w http.ResponseWriter, r *http.Request, err error) {
	k.tb.Errorf("invalid request %s %s to Kubernetes: %v", r.Method, r.URL.Path, err)
	w.WriteHeader(http.StatusUnprocessableEntity)
}

func (k *Simulated) reviewSelf(w http.ResponseWriter, r *http.Request) {
	var review authentication.SelfSubjectReview
	review.Status.UserInfo.Username = callerOf(r)
	k.answer(w, review)
}

func (k *Simulated) reviewToken(w http.ResponseWriter, r *http.Request) {
	var review authentication.TokenReview
	if _, err := decodeBody(r, &review); err != nil {
		k.fail(w, r, err)
		return
	}
	if review.Spec.Token == "" {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	k.mu.Lock()
	review.Status = k.tokens[review.Spec.Token]
	k.mu.Unlock()
	k.answer(w, review)
}

// mayListPods reports whether a RoleBinding lets the user list the pods of the namespace.
func (k *Simulated) mayListPods(user, namespace string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	isUser := func(s rbac.Subject) bool { return s.Kind == rbac.UserKind && s.Name == user }
	listsPods := func(p rbac.PolicyRule) bool {
		return slices.Contains(p.Resources, "pods") && slices.Contains(p.Verbs, "list")
	}
	for _, o := range k.objects {
		binding, ok := o.(*rbac.RoleBinding)
		if !ok || binding.Namespace != namespace || !slices.ContainsFunc(binding.Subjects, isUser) {
			continue
		}
		role, ok := k.objects[location{"roles", namespace, binding.RoleRef.Name}].(*rbac.Role)
		if ok && slices.ContainsFunc(role.Rules, listsPods) {
			return true
		}
	}
	return false
}
