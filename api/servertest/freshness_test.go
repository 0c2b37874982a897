package servertest

import (
	"context"
	"crypto/sha256"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
)

// fakeFreshness stands for [node.Freshness]. Its leader is nil if none answers.
type fakeFreshness struct {
	current, wasCurrent bool
	leader              *harness
	asked               int
}

func (f *fakeFreshness) use(c *api.Config) { c.Access.Freshness = f }

func (f *fakeFreshness) Current() bool { return f.current }

func (f *fakeFreshness) WasCurrent() bool { return f.current || f.wasCurrent }

func (f *fakeFreshness) LeadersToken(_ context.Context, hash [sha256.Size]byte) (*fsmpb.Token, error) {
	f.asked++
	if f.leader == nil {
		return nil, node.ErrNotLeader
	}
	return f.leader.node.View().TokenBySHA256(hash), nil
}

func TestNoRouteTrustsOutdatedState(t *testing.T) {
	t.Parallel()
	freshness := &fakeFreshness{current: true}
	h := newHarness(t, freshness.use)
	token := withBearer(h.state("revoked-on-the-leader", access.RoleAdmin, time.Time{}))
	session := h.signIn(token)
	require.Zero(t, freshness.asked, "a current node accepts a valid token alone")
	freshness.current = false
	for status, leader := range map[int]*harness{
		http.StatusUnauthorized:       newHarness(t),
		http.StatusServiceUnavailable: nil,
	} {
		freshness.leader = leader
		for _, r := range routes() {
			if name := r.Method + " " + r.Path; routeRights[name].roles != "anyone" {
				require.Equal(t, status, h.callRoute(r, "default", token).Code, name)
				require.Equal(t, status, h.callRoute(r, "default", session).Code, name)
			}
		}
	}
}

func TestStatusWithoutLeader(t *testing.T) {
	t.Parallel()
	freshness := &fakeFreshness{}
	h := newHarness(t, freshness.use)
	stored := withBearer(h.state("ada", access.RoleViewer, time.Time{}))
	h.node.becomeFollower("", "")
	require.Equal(t, 200, h.get("/v1/overview").Code, "the token file does not depend on the state")
	requireProblem(t, h.get("/v1/overview", stored), 503, problem.NoLeader, "")
	freshness.wasCurrent = true
	require.Equal(t, 200, h.get("/v1/overview", stored).Code)
	requireProblem(t, h.get("/v1/overview", withBearer("kst_perhaps_new")), 503, problem.NoLeader, "")
}

func TestLeaderChecksUnknownTokensWithinLimits(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		freshness := &fakeFreshness{current: true, leader: newHarness(h.T)}
		h.change(freshness.use)
		created := withBearer(freshness.leader.state("new", access.RoleViewer, time.Time{}))
		for range wrongTokens + 1 {
			require.Equal(h, 200, h.get("/v1/session", h.signIn(created)).Code)
		}
		freshness.asked = 0
		for range wrongTokens {
			require.Equal(h, 401, h.get("/v1/session", withBearer("kst_wrong")).Code)
		}
		require.Equal(h, 429, h.get("/v1/session", withBearer("kst_wrong")).Code)
		require.Equal(h, wrongTokens, freshness.asked)
	})
}

func TestNewLeaderChecksATokenAgain(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	token := h.state("ada", access.RoleAdmin, time.Time{})
	leading := h.node.Status()
	h.node.becomeFollower("", "")
	h.node.onBarrier = func(context.Context) error {
		h.node.onBarrier = nil
		h.node.status = leading
		h.revoke(token)
		return nil
	}
	require.Equal(t, 401, h.get("/v1/tokens", withBearer(token)).Code)
}
