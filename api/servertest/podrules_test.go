package servertest

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// Kubernetes authenticates every pod; --pods lists those that can have keys.
func TestPodsWithoutRuleAreDenied(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) {
		c.Access.PodTokens = fakePods{
			"good":    {Namespace: "default", Name: "web", UID: "uid-1", ServiceAccount: "validator"},
			"account": {Namespace: "default", Name: "web", UID: "uid-1", ServiceAccount: "default"},
			"abroad":  {Namespace: "other", Name: "web", UID: "uid-4", ServiceAccount: "validator"},
		}
		c.Access.Pods = podRules("default/validator=3")
	})
	for token, needs := range map[string]string{"account": "default/default", "abroad": "other/validator"} {
		p := requireProblem(t, h.postAs(podToken(token), `{"keys":1}`), http.StatusForbidden, problem.Forbidden, "")
		require.Contains(t, p.Detail, needs)
		requireProblem(t, h.do("", http.MethodGet, "/v1/cluster", "", withBearer(podToken(token))),
			http.StatusForbidden, problem.Forbidden, "")
	}
	require.InDelta(t, 4, h.deniedCount("pod-not-listed"), 0)
	p := requireProblem(t, h.postAs(podToken("good"), `{"keys":4}`), http.StatusBadRequest,
		problem.InvalidField, "keys")
	require.Contains(t, p.Detail, "between 1 and 3")
	require.Zero(t, h.node.proposals(), "none of them proposes a command")
	require.Equal(t, http.StatusAccepted, h.postAs(podToken("good"), `{"keys":3}`).Code)
	require.Equal(t, "uid-1 of system:serviceaccount:default:validator", h.lastCaller().GetCredential())
	require.Equal(t, http.StatusAccepted, h.allocate("db", "u", 4, "").Code, "an operator has no such limit")
}

func TestPodWithRemoteKeysOnly(t *testing.T) {
	t.Parallel()
	h := withSigner(t, func(c *api.Config) {
		c.Access.PodTokens = fakePods{
			"good": {Namespace: "default", Name: "web", UID: "uid-1", ServiceAccount: "validator"},
		}
		c.Access.Pods = podRules("default/validator=3:remote")
	})
	p := requireProblem(t, h.postAs(podToken("good"), `{"keys":1}`), http.StatusForbidden, problem.Forbidden, "")
	require.Contains(t, p.Detail, "--remote-signer")
	require.Equal(t, http.StatusAccepted, h.postAs(podToken("good"), `{"keys":3,"remoteSigner":true}`).Code)
}

func TestPodTokensNeedPodRules(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	cfg := h.cfg
	cfg.Access.PodTokens = fakePods{}
	cfg.HTTP.Registry = nil
	_, err := api.New(cfg)
	require.ErrorIs(t, err, api.ErrConfig)
}

// Pods outside of --allowed-namespaces are denied even if --pods lists them, and reported.
func TestPodsOutsideAllowedNamespaces(t *testing.T) {
	t.Parallel()
	denied := make(chan string, 10)
	h := seeded(t, func(c *api.Config) {
		c.Access.PodTokens = fakePods{
			"good":    {Namespace: "default", Name: "web", UID: "uid-1", ServiceAccount: "validator"},
			"account": {Namespace: "default", Name: "web", UID: "uid-1", ServiceAccount: "default"},
			"abroad":  {Namespace: "other", Name: "web", UID: "uid-4", ServiceAccount: "validator"},
		}
		c.Access.Pods = podRules("*/validator=3")
		c.Access.AllowedNamespaces = []string{"first", "default"}
		c.Access.PodRefused = func(pod podtoken.Pod, why string) { denied <- pod.UID + " " + why }
	})
	p := requireProblem(t, h.postAs(podToken("abroad"), `{"keys":1}`), http.StatusForbidden, problem.Forbidden, "")
	require.Contains(t, p.Detail, "--allowed-namespaces")
	require.Equal(t, "uid-4 "+p.Detail, <-denied)
	requireProblem(t, h.postAs(podToken("account"), `{"keys":1}`), http.StatusForbidden, problem.Forbidden, "")
	require.Contains(t, <-denied, "--pods")
	require.InDelta(t, 1, h.deniedCount("namespace-not-allowed"), 0)
	require.NotEqual(t, http.StatusForbidden, h.postAs(podToken("good"), `{"keys":1}`).Code)
	require.Empty(t, denied)
}
