package kubernetes

import (
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	authentication "k8s.io/api/authentication/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
	"github.com/keysteward/keysteward/node/pki/pkitest"
)

const audience = "keysteward"

func TestTokenReviewNamesItsPod(t *testing.T) {
	t.Parallel()
	good := func() authentication.TokenReviewStatus {
		return authentication.TokenReviewStatus{
			Authenticated: true, Audiences: []string{"a", audience},
			User: authentication.UserInfo{
				Username: "system:serviceaccount:ns:sa",
				Extra: map[string]authentication.ExtraValue{
					extraPodName: {"p"}, extraPodUID: {"u"},
				},
			},
		}
	}
	r := &Reviewer{audience: audience}
	pod, err := r.podOf(good())
	require.NoError(t, err)
	require.Equal(t, podtoken.Pod{Namespace: "ns", Name: "p", UID: "u", ServiceAccount: "sa"}, pod)
	for name, change := range map[string]func(*authentication.TokenReviewStatus){
		"not authenticated": func(s *authentication.TokenReviewStatus) { s.Authenticated = false },
		"audiences ignored": func(s *authentication.TokenReviewStatus) { s.Audiences = nil },
		"other audience":    func(s *authentication.TokenReviewStatus) { s.Audiences = []string{"a"} },
		"a user":            func(s *authentication.TokenReviewStatus) { s.User.Username = "jane" },
		"a node":            func(s *authentication.TokenReviewStatus) { s.User.Username = "system:node:n" },
		"no namespace": func(s *authentication.TokenReviewStatus) {
			s.User.Username = "system:serviceaccount::sa"
		},
		"no account": func(s *authentication.TokenReviewStatus) {
			s.User.Username = "system:serviceaccount:ns"
		},
		"no pod": func(s *authentication.TokenReviewStatus) { s.User.Extra = nil },
		"no UID": func(s *authentication.TokenReviewStatus) { delete(s.User.Extra, extraPodUID) },
		"two names": func(s *authentication.TokenReviewStatus) {
			s.User.Extra[extraPodName] = []string{"p", "q"}
		},
		"a name without letter": func(s *authentication.TokenReviewStatus) {
			s.User.Extra[extraPodName] = []string{""}
		},
	} {
		s := good()
		change(&s)
		_, err := r.podOf(s)
		require.ErrorIs(t, err, podtoken.ErrRefused, name)
	}
}

func TestInvalidConfig(t *testing.T) {
	t.Parallel()
	for _, source := range []string{InCluster, "/no/such/file"} { // this process is not in a pod
		_, err := Config(source, nil)
		require.ErrorIs(t, err, ErrConfig)
		require.ErrorContains(t, err, source)
	}
}

func TestConfigErrorRepeatsNoSecret(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "kubeconfig")
	text := "apiVersion: v1\nkind: Config\n" +
		"users:\n- {name: u, user: {token: s3cr3t}}\n- {name: u, user: {token: s3cr3t}}\n"
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	_, err := Config(file, nil)
	require.ErrorIs(t, err, ErrConfig)
	require.ErrorContains(t, err, `duplicate name "u"`)
	require.NotContains(t, err.Error(), "s3cr3t")
}

func TestConfigRequiresAuthenticatedServer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ cluster, says string }{
		"no verification": {
			"server: https://192.0.2.1:6443\n    insecure-skip-tls-verify: true", "insecure-skip-tls-verify",
		},
		"on loopback": {
			"server: https://127.0.0.1:6443\n    insecure-skip-tls-verify: true", "insecure-skip-tls-verify",
		},
		"no TLS":               {"server: http://192.0.2.1:8080", "does not use TLS"},
		"no TLS, by name":      {"server: http://kube.example:8080", "does not use TLS"},
		"no scheme":            {"server: kube.example:8080", "does not use TLS"},
		"looks like loopback":  {"server: http://127.0.0.1.example:8080", "does not use TLS"},
		"TLS":                  {"server: https://192.0.2.1:6443", ""},
		"no TLS, on loopback":  {"server: http://127.0.0.1:8001", ""},
		"no TLS, on loopback6": {"server: http://[::1]:8001", ""},
		"no TLS, localhost":    {"server: http://localhost:8001", ""},
	} {
		file := filepath.Join(t.TempDir(), "kubeconfig")
		text := "apiVersion: v1\nkind: Config\ncurrent-context: c\nclusters:\n- name: k\n  cluster:\n    " + c.cluster +
			"\ncontexts:\n- name: c\n  context: {cluster: k, user: u}\nusers:\n- name: u\n  user: {token: x}\n"
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		_, err := Config(file, nil)
		if c.says == "" {
			require.NoError(t, err, name)
			continue
		}
		require.ErrorIs(t, err, ErrConfig, name)
		require.ErrorContains(t, err, c.says, name)
	}
}

func TestConfigFollowsItsFiles(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Seen", r.Header.Get("Authorization"))
	}))
	t.Cleanup(server.Close)
	dir := t.TempDir()
	write := func(name, text string) { pkitest.Replace(t, filepath.Join(dir, name), []byte(text)) }
	kubeconfig := func(user string) {
		write("config",
			"apiVersion: v1\nkind: Config\ncurrent-context: c\ncontexts: [{name: c, context: {cluster: k, user: u}}]\n"+
				"clusters: [{name: k, cluster: {server: '"+server.URL+
				"', certificate-authority: ca}}]\nusers: [{name: u, user: {"+user+"}}]\n")
	}
	write("ca", string(pkitest.NewAuthority(t, "former").PEM()))
	write("token", "\ufeffsecond\r\n")
	kubeconfig("token: first")
	config, err := Config(filepath.Join(dir, "config"), nil)
	require.NoError(t, err)
	client, err := rest.HTTPClientFor(config)
	require.NoError(t, err)
	sends := func(token string) func() bool {
		return func() bool {
			answer, err := client.Transport.RoundTrip(httptest.NewRequestWithContext(t.Context(),
				http.MethodGet, config.Host, nil))
			return err == nil && answer.Body.Close() == nil && answer.Header.Get("Seen") == "Bearer "+token
		}
	}
	require.False(t, sends("first")(), "the CA is another one")
	write("ca", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	require.Eventually(t, sends("first"), 20*time.Second, 50*time.Millisecond)
	kubeconfig("tokenFile: token")
	require.Eventually(t, sends("second"), 20*time.Second, 50*time.Millisecond)
	write("token", "\ufeffthird\r\n")
	require.Eventually(t, sends("third"), 20*time.Second, 50*time.Millisecond)
}

func TestServerThatAnswersIsNotCalledUnreachable(t *testing.T) {
	t.Parallel()
	require.Equal(t, "HTTP status 500", errorText(&apierrors.StatusError{
		ErrStatus: metav1.Status{Code: http.StatusInternalServerError},
	}))
	require.Contains(t, errorText(x509.UnknownAuthorityError{}), "certificate")
}
