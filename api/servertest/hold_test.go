package servertest

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/test/timetest"
)

type responseRecorder = httptest.ResponseRecorder

// errRefused makes a proposal fail without changing the state.
var errRefused = &fsm.Refusal{Code: fsm.Invalid, Detail: "refused by the test"}

// newPost sends an arbitrary body.
func newPost(t *testing.T, h *harness, data []byte, wait string) *responseRecorder {
	t.Helper()
	return h.do(access.RoleOperator, http.MethodPost,
		"/v1/allocations?"+url.Values{"wait": {wait}}.Encode(), string(data),
		header("Content-Type", "application/json"))
}

// whileHeld sends a request, and calls do while it is held.
func whileHeld(t *testing.T, h *harness, do func(), options ...requestOption) (*responseRecorder, time.Duration) {
	t.Helper()
	start := time.Now()
	answered := make(chan *responseRecorder, 1)
	go func() {
		answered <- h.post(wire.AllocationRequest{Namespace: "default", Pod: "web-0", PodUID: "u", Keys: 2},
			"?wait=30s", options...)
	}()
	synctest.Wait()
	require.Empty(t, answered, "the request is held")
	require.Equal(t, 1, h.heldRequestCount())
	do()
	w := <-answered
	require.Zero(t, h.heldRequestCount())
	return w, time.Since(start)
}

func TestHeldRequestWakesOnGrant(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := seeded(t)
		w, took := whileHeld(t, h, h.node.finish)
		require.Equal(t, http.StatusOK, w.Code)
		require.Len(t, read[wire.Allocation](t, w).Keys, 2)
		require.Zero(t, took, "at once")
		require.Equal(t, 2, h.node.proposals(), "the command records the disclosure")
	})
}

func TestHeldRequestEnds(t *testing.T) {
	t.Parallel()
	t.Run("after its wait", func(t *testing.T) {
		t.Parallel()
		timetest.Run(t, func(t *testing.T) {
			h := seeded(t)
			w, took := whileHeld(t, h, func() { h.node.generate() }) // a change, but no grant
			require.Equal(t, http.StatusAccepted, w.Code)
			require.Equal(t, "depositing", read[wire.PendingAllocation](t, w).Reason.Code,
				"as of the end, not the beginning")
			require.Equal(t, 30*time.Second, took)
			require.Equal(t, 1, h.node.proposals())
			require.Equal(t, 1, h.node.barriers)
		})
	})

	// A request is answered when the reason changes, not when its text does.
	t.Run("when its reason changes", func(t *testing.T) {
		t.Parallel()
		timetest.Run(t, func(t *testing.T) {
			h := seeded(t)
			w, took := whileHeld(t, h, func() {
				h.node.generate()
				synctest.Wait()
				require.Equal(t, 1, h.heldRequestCount(), "progress does not end the wait")
				h.node.deposit("insufficient-funds", "block 1")
			})
			require.Equal(t, http.StatusAccepted, w.Code)
			require.Equal(t, "insufficient-funds", read[wire.PendingAllocation](t, w).Reason.Code)
			require.Zero(t, took, "at once")

			w, took = whileHeld(t, h, func() {
				for block := range 5 {
					<-time.After(time.Second)
					h.node.deposit("insufficient-funds", fmt.Sprintf("block %d", block+2))
					synctest.Wait()
					require.Equal(t, 1, h.heldRequestCount(), "the same reason")
				}
				h.node.deposit("", "")
			})
			require.Equal(t, "depositing", read[wire.PendingAllocation](t, w).Reason.Code)
			require.Equal(t, 5*time.Second, took)
			require.Equal(t, 1, h.node.proposals(), "none of them proposes a command")
		})
	})

	t.Run("when the seed is set", func(t *testing.T) {
		t.Parallel()
		timetest.Run(t, func(t *testing.T) {
			h := newHarness(t)
			w, took := whileHeld(t, h, func() { require.NoError(t, h.node.installSeed("f")) })
			require.Equal(t, "generating", read[wire.PendingAllocation](t, w).Reason.Code)
			require.Zero(t, took)
		})
	})

	t.Run("on shutdown", func(t *testing.T) {
		t.Parallel()
		timetest.Run(t, func(t *testing.T) {
			h := seeded(t)
			w, took := whileHeld(t, h, h.server.Stop)
			require.Equal(t, http.StatusAccepted, w.Code)
			require.Zero(t, took)
			require.Equal(t, http.StatusAccepted, h.allocate("web-1", "u", 1, "?wait=30s").Code,
				"no further request is held")
			require.Zero(t, time.Since(time.Now()))
		})
	})

	t.Run("with the leadership", func(t *testing.T) {
		t.Parallel()
		for name, c := range map[string]struct {
			leader, api string
			status      int
		}{
			"to another":    {"node-b", "https://b.example:7400", http.StatusTemporaryRedirect},
			"to no node":    {"", "", http.StatusServiceUnavailable},
			"to an unknown": {"node-c", "", http.StatusServiceUnavailable},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				timetest.Run(t, func(t *testing.T) {
					h := seeded(t)
					w, took := whileHeld(t, h, func() { h.node.becomeFollower(c.leader, c.api) })
					require.Equal(t, c.status, w.Code)
					require.LessOrEqual(t, took, leadershipLooks)
				})
			})
		}
	})

	t.Run("on disconnect", func(t *testing.T) {
		t.Parallel()
		timetest.Run(t, func(t *testing.T) {
			h := seeded(t)
			ctx, cancel := context.WithCancel(t.Context())
			w, took := whileHeld(t, h, cancel, withContext(ctx))
			require.Equal(t, clientGone, w.Code)
			require.Zero(t, took)
		})
	})
}

func TestHeldRequestEndsWithItsWithdrawal(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := seeded(t)
		w, took := whileHeld(t, h, func() {
			require.Equal(t, http.StatusNoContent, h.release("default", "web-0", 0, "").Code)
			synctest.Wait()
		})
		require.Contains(t, read[wire.PendingAllocation](t, w).Reason.Detail, "withdrawn")
		require.Nil(t, h.node.View().Request("default", "web-0"), "only its caller can ask again")
		require.Zero(t, took)
	})
}

func TestHeldRequestsAreLimited(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := seeded(t, func(c *api.Config) { c.HTTP.MaxHeld = 1 })
		whileHeld(t, h, func() {
			requireProblem(t, h.allocate("web-1", "u", 1, "?wait=5s"), 503, problem.Overloaded, "")
			require.Equal(t, http.StatusAccepted, h.allocate("web-1", "u", 1, "").Code, "without wait it is answered")
			h.node.finish()
		})
	})
}

// All held requests share one watch of the leadership, which ends with the last.
func TestHeldRequestsScale(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := seeded(t)
		codes := make(chan int, 50)
		for i := range 50 {
			go func() { codes <- h.allocate(fmt.Sprintf("web-%d", i), "u", 1, "?wait=1m").Code }()
		}
		synctest.Wait()
		require.Equal(t, 50, h.heldRequestCount())
		h.node.finish()
		for range 50 {
			require.Equal(t, http.StatusOK, <-codes)
		}
		// The bubble ends only if the watch has ended.
	})
}
