package servertest

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestRateLimitOfCallers(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := newHarness(t, func(c *api.Config) { c.Access.RateLimit = 10 }, withPods(map[string]podtoken.Pod{
			"a": {Namespace: "default", Name: "a", UID: "u1"}, "b": {Namespace: "default", Name: "b", UID: "u1"},
		}))
		ask := func(as requestOption) int {
			w := h.do("", http.MethodGet, "/v1/cluster", "", as)
			if w.Code == http.StatusTooManyRequests {
				requireProblem(t, w, http.StatusTooManyRequests, problem.TooManyRequests, "")
				require.Equal(t, "1", w.Header().Get("Retry-After"))
			}
			return w.Code
		}
		wild := withBearer(h.tokens[access.RoleViewer])
		for range 40 { // the burst of four seconds
			require.Equal(t, http.StatusOK, ask(wild))
		}
		require.Equal(t, http.StatusTooManyRequests, ask(wild))
		for _, other := range []requestOption{
			withBearer(h.tokens[access.RoleAdmin]), withBearer(h.state("x", access.RoleViewer, time.Time{})),
			withRoleCertificate(access.RoleViewer),
			withBearer(podToken("a")), withBearer(podToken("b")),
		} {
			require.Equal(t, http.StatusOK, ask(other), "others are not affected")
		}
		require.Equal(t, http.StatusOK, h.do("", http.MethodGet, "/livez", "").Code, "nor are probes")
		<-time.After(100 * time.Millisecond)
		require.Equal(t, http.StatusOK, ask(wild))
		require.Equal(t, http.StatusTooManyRequests, ask(wild))
		require.InDelta(t, 2, h.deniedCount("too-many-requests"), 0)
		h.server.Stop()
	})
}

func TestPublicAssignmentsAreLimitedByAddress(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := newHarness(t, func(c *api.Config) {
			c.Access.RateLimit = 1
			c.Validators.AssignmentsPublic = true
		})
		for i, remote := range []string{"192.0.2.1:1", "192.0.2.1:2", "[2001:db8::1]:1", "[2001:db8::2]:9"} {
			h.remote = remote
			for range 2 {
				require.Equal(t, http.StatusOK, h.do("", http.MethodGet, "/assignments", "").Code)
			}
			if i%2 == 1 {
				require.Equal(t, http.StatusTooManyRequests, h.do("", http.MethodGet, "/assignments", "").Code)
			}
		}
		h.server.Stop()
	})
}

// A flood of wrong tokens causes no commands, no token reviews and few log messages, and does not
// affect callers with valid tokens, even from the same address.
func TestRateLimitOfWrongTokens(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		pods := fakePods{"good": {Namespace: "default", Name: "web", UID: "u1"}}
		h := newHarness(t, func(c *api.Config) {
			c.Access.PodTokens = pods
			c.Access.Pods = anyPod
		})
		ask := func(as requestOption) int { return h.do("", http.MethodGet, "/v1/cluster", "", as).Code }
		proposals := h.node.proposals()
		logged := len(h.log.String())
		codes := map[int]int{}
		for i := range 2000 {
			codes[ask(withBearer([]string{"kst_" + strconv.Itoa(i), podToken("garbage" + strconv.Itoa(i))}[i%2]))]++
		}
		require.Equal(t,
			map[int]int{http.StatusUnauthorized: wrongTokens, http.StatusTooManyRequests: 2000 - wrongTokens}, codes)
		for name, right := range map[string]requestOption{
			"of the file":  withBearer(h.tokens[access.RoleAdmin]),
			"of the state": withBearer(h.state("x", access.RoleViewer, time.Time{})),
			"of a pod":     withBearer(podToken("good")),
			"certificate":  withRoleCertificate(access.RoleViewer),
		} {
			require.Equal(t, http.StatusOK, ask(right), name)
		}
		require.Equal(t, proposals, h.node.proposals(), "no command")
		lines := h.log.String()[logged:]
		require.Less(t, strings.Count(lines, "request denied"), 20)
		require.NotContains(t, lines, "kst_")
		require.NotContains(t, lines, "eyJ")
		require.InDelta(t, 2000-wrongTokens, h.deniedCount("too-many-logins"), 0)
		<-time.After(time.Second)
		require.Equal(t, http.StatusUnauthorized, ask(withBearer("kst_wrong")), "the limit has passed")
		require.Contains(t, h.log.String(), "notLogged=")
		h.server.Stop()
	})
}

// Forged pod tokens cost a review by Kubernetes, so they are limited by address. A pod that was
// authenticated before is not affected.
func TestRateLimitOfForgedPodTokens(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := newHarness(t, withPods(map[string]podtoken.Pod{
			"known": {Namespace: "default", Name: "a", UID: "u1"}, "new": {Namespace: "default", Name: "b", UID: "u2"},
		}))
		ask := func(token string) int { return h.do("", http.MethodGet, "/v1/cluster", "", withBearer(token)).Code }
		require.Equal(t, http.StatusOK, ask(podToken("known")))
		codes := map[int]int{}
		for i := range 1000 {
			codes[ask(podToken(strconv.Itoa(i)))]++
		}
		require.Equal(t,
			map[int]int{http.StatusUnauthorized: wrongTokens, http.StatusTooManyRequests: 1000 - wrongTokens}, codes)
		require.Equal(t, http.StatusOK, ask(podToken("known")))
		require.Equal(t, http.StatusOK, ask(h.tokens[access.RoleViewer]))
		require.Equal(t, http.StatusTooManyRequests, ask(podToken("new")), "the same address must wait")
		<-time.After(time.Second)
		require.Equal(t, http.StatusOK, ask(podToken("new")))

		for i := range 3000 { // from many addresses
			h.remote = fmt.Sprintf("10.%d.%d.1:1", i%200, i%7)
			ask(podToken(strconv.Itoa(i)))
		}
		require.Equal(t, http.StatusTooManyRequests, ask(podToken("0")))
		h.remote = "192.0.2.99:1"
		require.Equal(t, http.StatusOK, ask(podToken("new")), "addresses without wrong tokens are not limited")
		h.server.Stop()
	})
}

func TestRateLimitOfWrongTokensFromManyAddresses(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := newHarness(t)
		codes := map[int]int{}
		for i := range 3000 {
			h.remote = fmt.Sprintf("10.%d.%d.1:1", i/250, i%250)
			codes[h.do("", http.MethodGet, "/v1/cluster", "", withBearer("kst_wrong")).Code]++
		}
		require.Equal(t, wrongTokensAll, codes[http.StatusUnauthorized], "in all")
		require.Equal(t, http.StatusOK, h.do(access.RoleAdmin, http.MethodGet, "/v1/cluster", "").Code,
			"a valid token is accepted")
		h.server.Stop()
	})
}

// Requests without credentials do not count as failures.
func TestMissingCredentialsAreNotLimited(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	for range 2 * wrongTokens {
		require.Equal(t, http.StatusUnauthorized, h.do("", http.MethodGet, "/v1/cluster", "").Code)
	}
	require.Equal(t, http.StatusOK, h.do(access.RoleAdmin, http.MethodGet, "/v1/cluster", "").Code)
}
