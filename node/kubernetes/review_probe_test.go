package kubernetes

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	authentication "k8s.io/api/authentication/v1"

	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// withBrokenWebhook answers like an API server that verifies only its caller's token, and whose
// login webhook times out.
func withBrokenWebhook(w http.ResponseWriter, r *http.Request) {
	var review authentication.TokenReview
	err := json.NewDecoder(r.Body).Decode(&review)
	caller := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	switch {
	case caller == "unpermitted":
		w.WriteHeader(http.StatusForbidden)
	case err != nil, review.Spec.Token == "":
		w.WriteHeader(http.StatusBadRequest)
	case review.Spec.Token != caller, len(review.Spec.Audiences) > 0:
		w.WriteHeader(http.StatusGatewayTimeout)
	default:
		review.Status.Authenticated = true
		review.Status.Audiences = []string{audience}
		review.Status.User = authentication.UserInfo{
			Username: serviceAccountPrefix + "ns:keysteward",
			Extra:    map[string]authentication.ExtraValue{extraPodName: {"keysteward-0"}, extraPodUID: {"u"}},
		}
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(review); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}
}

// probed returns a function that probes such a server, and one that replaces the user in the
// kubeconfig.
func probed(t *testing.T, user string) (probe func() error, become func(user string)) {
	t.Helper()
	server := httptest.NewTLSServer(http.HandlerFunc(withBrokenWebhook))
	t.Cleanup(server.Close)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "token"), []byte("from-a-file\n"), 0o600))
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	require.NoError(t, os.WriteFile(filepath.Join(dir, "ca"), ca, 0o600))
	file := filepath.Join(dir, "kubeconfig")
	become = func(user string) {
		text := fmt.Sprintf("apiVersion: v1\nkind: Config\n"+
			"current-context: c\ncontexts: [{name: c, context: {cluster: k, user: u}}]\n"+
			"clusters: [{name: k, cluster: {server: %q, certificate-authority: ca}}]\nusers: [{name: u, user: {%s}}]\n",
			server.URL, user)
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	}
	become(user)
	log := slog.New(slog.DiscardHandler)
	config, err := Config(file, log)
	require.NoError(t, err)
	reviewer, err := NewReviewer(config, audience, log)
	require.NoError(t, err)
	return func() error {
		_, err := reviewer.Review(t.Context(), "")
		return err
	}, become
}

func TestProbeNeedsNoLoginWebhook(t *testing.T) {
	t.Parallel()
	for user, want := range map[string]error{
		"token: own": podtoken.ErrRefused, "tokenFile: token": podtoken.ErrRefused, "": podtoken.ErrRefused,
		"token: unpermitted": podtoken.ErrUnavailable,
	} {
		probe, _ := probed(t, user)
		require.ErrorIs(t, probe(), want, user)
	}
}

func TestProbeSendsTheRenewedToken(t *testing.T) {
	t.Parallel()
	probe, become := probed(t, "token: unpermitted")
	require.ErrorIs(t, probe(), podtoken.ErrUnavailable)
	become("token: renewed")
	require.Eventually(t, func() bool { return errors.Is(probe(), podtoken.ErrRefused) },
		time.Minute, 50*time.Millisecond)
}
