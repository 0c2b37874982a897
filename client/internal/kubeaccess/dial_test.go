package kubeaccess

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/contexts"
)

func TestOnlyAForbiddenPortForwardIsFinal(t *testing.T) {
	t.Parallel()
	for status, final := range map[int]bool{
		http.StatusForbidden:  true,
		http.StatusNotFound:   false,
		http.StatusBadGateway: false,
	} {
		kubernetes := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "the reason of Kubernetes", status)
		}))
		t.Cleanup(kubernetes.Close)
		path := filepath.Join(t.TempDir(), "config")
		require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, `
clusters: [{name: k, cluster: {server: %q}}]
users: [{name: u, user: {token: t}}]
contexts: [{name: c, context: {cluster: k, user: u}}]`, kubernetes.URL), 0o600))
		release, err := Open(contexts.Kubernetes{Kubeconfig: path, Context: "c", Namespace: "keys", Release: "ks"})
		require.NoError(t, err)
		c, err := client.New(client.Config{
			Servers:  []string{"https://ks-0.test:8200"},
			Dial:     release.dial,
			RetryFor: time.Nanosecond,
		})
		require.NoError(t, err)

		_, err = c.Session(t.Context())
		require.ErrorContains(t, err, "the reason of Kubernetes")
		require.Equal(t, final, errors.Is(err, client.ErrDialDenied), err)
		require.Equal(t, !final, errors.Is(err, client.ErrUnavailable), err)
	}
}
