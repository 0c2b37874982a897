package kubeaccount

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	storedToken = "stored-token"
	accepted    = `{"kind":"TokenReview","status":{"authenticated":true}}`
	rejected    = `{"kind":"TokenReview","status":{"error":"invalid bearer token"}}`
)

// apiServer is a Kubernetes cluster that has the account in its default namespace. The scenario
// TestCloudInThreeCommands does the same with a real one.
type apiServer struct {
	// review answers the n-th TokenReview, counted from 1.
	review func(w http.ResponseWriter, n int)

	mu      sync.Mutex
	reviews int
	// changes has the method and the resource of each request but reads and reviews.
	changes []string
}

func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	if r.URL.Path == reviewPath {
		s.reviews++
		s.review(w, s.reviews)
		return
	}
	if r.Method != http.MethodGet {
		s.changes = append(s.changes, r.Method+" "+path.Base(path.Dir(r.URL.Path)))
	}
	// One object has the fields that Create reads of the account, its Secret and its binding.
	fmt.Fprintf(w, `{"metadata":{"uid":"1","annotations":{"kubernetes.io/service-account.uid":"1"}},`+
		`"data":{"token":%q},"subjects":[{"kind":"ServiceAccount","name":%q,"namespace":%q}]}`,
		base64.StdEncoding.EncodeToString([]byte(storedToken)), Name, DefaultNamespace)
}

func (s *apiServer) create(t *testing.T, namespace string) (Account, error) {
	t.Helper()
	server := httptest.NewTLSServer(s)
	defer server.Close()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	admin := fmt.Appendf(nil, `{"apiVersion":"v1","kind":"Config","current-context":"c",`+
		`"contexts":[{"name":"c","context":{"cluster":"c","user":"c"}}],`+
		`"clusters":[{"name":"c","cluster":{"server":%q,"certificate-authority-data":%q}}],`+
		`"users":[{"name":"c","user":{"token":"admin"}}]}`,
		server.URL, base64.StdEncoding.EncodeToString(authority))
	account, err := Create(t.Context(), admin, namespace)
	require.NotContains(t, s.changes, "DELETE secrets")
	return account, err
}

func answering(status int, body string) func(http.ResponseWriter, int) {
	return func(w http.ResponseWriter, _ int) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func TestAcceptedTokenCostsOneReview(t *testing.T) {
	t.Parallel()
	s := &apiServer{review: answering(http.StatusCreated, accepted)}
	account, err := s.create(t, "kube-other")
	require.NoError(t, err)
	require.NoError(t, account.Unchecked)
	require.Equal(t, 1, s.reviews)
	require.Equal(t, "PATCH clusterrolebindings", s.changes[len(s.changes)-1])
}

func TestRejectedTokenIsNotReturnedAndTakesNoPermissions(t *testing.T) {
	t.Parallel()
	s := &apiServer{review: answering(http.StatusCreated, rejected)}
	account, err := s.create(t, "kube-other")
	require.ErrorContains(t, err, "kubectl delete secret keysteward-registered --namespace kube-other")
	require.Zero(t, account)
	require.NotContains(t, s.changes, "PATCH clusterrolebindings")
}

func TestBriefRejectionIsNoProof(t *testing.T) {
	t.Parallel()
	s := &apiServer{review: func(w http.ResponseWriter, n int) {
		answer := rejected
		if n == reviewAttempts {
			answer = accepted
		}
		_, _ = io.WriteString(w, answer)
	}}
	account, err := s.create(t, "")
	require.NoError(t, err)
	require.NoError(t, account.Unchecked)
}

func TestFailedReviewIsNoProof(t *testing.T) {
	t.Parallel()
	for name, review := range map[string]func(http.ResponseWriter, int){
		"unauthorized":     answering(http.StatusUnauthorized, "{}"),
		"forbidden":        answering(http.StatusForbidden, "{}"),
		"server error":     answering(http.StatusInternalServerError, "cannot review "+storedToken),
		"a gateway's page": answering(http.StatusOK, "<html></html>"),
		"a gateway's JSON": answering(http.StatusOK, "{}"),
		"no answer":        func(http.ResponseWriter, int) { panic(http.ErrAbortHandler) },
	} {
		account, err := (&apiServer{review: review}).create(t, "")
		require.NoError(t, err, name)
		require.Contains(t, string(account.Cluster.Canonical()), storedToken, name)
		require.Error(t, account.Unchecked, name)
		require.NotContains(t, account.Unchecked.Error(), storedToken, name)
	}
}
