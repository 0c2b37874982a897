package servertest

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
)

func TestPageSaysOneLineOfUnusedValidators(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.withCloud()
	h.node.restored()
	admin := withBearer(h.tokens[access.RoleAdmin])
	const hint = "To manage Ethereum validator keys as well, begin with docs/start/run-validators.md"
	require.Contains(t, h.pageText("/ui/overview", admin), hint)
	for _, target := range []string{
		"/ui/overview", "/ui/clouds", "/ui/cluster", "/ui/activity", "/actions/restore", "/actions/transfer",
	} {
		page := strings.Replace(h.pageWords(target, admin), hint, "", 1)
		// The attention item may mention validators, so only the page's own text is checked.
		page = regexp.MustCompile(`(?s)Critical:.*Confirm restore…`).ReplaceAllString(page, "")
		require.NotRegexp(t, `(?i)validator|deposit|assignments|pool|dut(y|ies)|signer|signature|\bETH\b`, page, target)
	}
	require.Equal(t, http.StatusOK, h.get("/assignments", header("Accept", browser)).Code, "links keep working")

	require.Contains(t, seeded(t).pageWords("/ui/overview"), "Assignments Pools Deposits Clouds")
}

func TestPageSaysNothingOfCloudsThatAreOff(t *testing.T) {
	t.Parallel()
	h := seeded(t, withoutClouds)
	for _, target := range []string{"/ui/overview", "/assignments", "/ui/cluster", "/ui/activity"} {
		require.NotRegexp(t, "(?i)cloud|kubeconfig", h.pageWords(target), target)
	}
}

func TestPageOmitsWhatOnlyABeaconNodeKnows(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) { c.Overview.Network = "custom" })
	key := h.assignKeys("web", "uid-1", 1).Keys[0]
	for _, target := range []string{
		"/assignments", "/assignments?by=key", "/ui/pools", "/ui/key?open=" + key, "/ui/pod?open=default/web",
	} {
		page := h.pageWords(target)
		require.NotRegexp(t, "Unknown|Effective|Last signature|Kubernetes node|Duties|custom", page, target)
		require.Equal(t, 1, strings.Count(page, "With a beacon node"), target)
	}
	h.activate(key, 4711)
	require.Regexp(t, "Effective ETH.*Validator 4711 active 32.00", h.pageWords("/assignments"))
}

func TestEveryViewHasTheHeadlineOfAnOutage(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		key := h.assignKeys("web", "uid-1", 1).Keys[0]
		h.node.becomeFollower("", "")
		h.overview()
		h.advance(10 * time.Second)
		for _, target := range append([]string{"/ui/key?open=" + key, "/ui/pod?open=default/web"}, pageViews...) {
			page := h.pageText(target)
			require.Equal(h, "<h1>No leader: nothing is signed or allocated",
				regexp.MustCompile(`<h1>[^<]*`).FindString(page), target)
			require.NotRegexp(h, "things? needs? attention", page, target)
		}
	})
}
