//go:build integration

package servertest

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/kubernetes"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
	"github.com/keysteward/keysteward/node/test/logtest"
)

// TestPodTokensOfARealAPIServer uses pod tokens of a real API server.
func TestPodTokensOfARealAPIServer(t *testing.T) {
	t.Parallel()
	k := kubetest.Start(t)
	config, err := kubernetes.Config(k.Kubeconfig, nil)
	require.NoError(t, err)
	const audience = "keysteward"
	log := &logtest.Log{}
	reviewer, err := kubernetes.NewReviewer(config, audience, slog.New(slog.NewTextHandler(log, nil)))
	require.NoError(t, err)
	h := seeded(t, func(c *api.Config) {
		c.Access.PodTokens = podtoken.NewCache(reviewer, audience)
		c.Access.Pods = anyPod
	})

	uid := k.CreatePod("default", "web")
	token := k.PodToken("default", "web", uid, audience)
	require.Equal(t, http.StatusAccepted, h.postAs(token, `{"keys":2}`).Code)
	h.node.finish()
	w := h.postAs(token, `{"keys":2}`)
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	require.Equal(t, uid, read[wire.Allocation](t, w).PodUID)
	named, err := json.Marshal(wire.AllocationRequest{Namespace: "default", Pod: "web", PodUID: uid, Keys: 2})
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, h.postAs(token, string(named)).Code)

	other := k.CreatePod("default", "other")
	requireProblem(t, h.postAs(k.PodToken("default", "other", other, audience), string(named)),
		http.StatusForbidden, problem.Forbidden, "")
	refused := map[string]string{
		"for the API server": k.PodToken("default", "web", uid),
		"expired": k.Sign(token, func(c map[string]any) {
			c["exp"] = time.Now().Add(-2 * time.Minute).Unix()
		}),
		"altered":   token[:len(token)-8] + "AAAAAAAA",
		"of no pod": k.AccountToken("default", audience),
	}
	k.DeletePod("default", "other")
	k.CreatePod("default", "other")
	gone := k.Sign(k.PodToken("default", "web", uid, audience), func(c map[string]any) {
		c["kubernetes.io"].(map[string]any)["pod"] = map[string]any{"name": "other", "uid": other}
	})
	refused["of a pod that was deleted"] = gone
	for name, token := range refused {
		p := requireProblem(t, h.postAs(token, `{"keys":1}`), http.StatusUnauthorized, problem.Unauthenticated, "")
		require.NotContains(t, p.Detail, "eyJ", name)
	}

	k.Stop()
	fresh := k.Sign(token, func(c map[string]any) { c["jti"] = "another" })
	requireProblem(t, h.postAs(fresh, `{"keys":2}`), http.StatusServiceUnavailable, problem.KubernetesUnavailable, "")
	require.Equal(t, http.StatusOK, h.get("/v1/keys").Code, "others are not affected")
	for _, text := range []string{log.String(), h.log.String()} {
		require.NotContains(t, text, "eyJ", "no token is logged")
	}
}
