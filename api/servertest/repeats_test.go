package servertest

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// Disclosures of the same keys are limited, because each is an audit record. Others are not
// affected.
func TestKeyDisclosuresAreLimited(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := seeded(t)
		h.assignKeys("web", "u", 2) // the first disclosure
		h.assignKeys("db", "u", 1)
		proposals := h.node.proposals()
		again := func() int {
			w := h.allocate("web", "u", 2, "")
			if w.Code != http.StatusOK {
				requireProblem(t, w, http.StatusTooManyRequests, problem.TooManyRequests, "")
				require.Equal(t, "5", w.Header().Get("Retry-After"))
			}
			return w.Code
		}
		codes := map[int]int{}
		for range 100 {
			codes[again()]++
		}
		require.Equal(t, map[int]int{http.StatusOK: sameKeys - 1, http.StatusTooManyRequests: 101 - sameKeys}, codes)
		require.Equal(t, proposals+sameKeys-1, h.node.proposals(), "rejected requests propose no command")
		require.Equal(t, http.StatusOK, h.allocate("db", "u", 1, "").Code, "others are not affected")
		<-time.After(5 * time.Second)
		require.Equal(t, http.StatusOK, again())
		require.Equal(t, http.StatusTooManyRequests, again())

		require.Equal(t, http.StatusAccepted, h.allocate("web", "u", 3, "").Code,
			"a request for more keys is not a repeat")
		h.node.finish()
		require.Equal(t, http.StatusOK, h.allocate("web", "u", 3, "").Code, "a new fence")
		fence := read[wire.Allocation](t, h.allocate("web", "u", 3, "")).Fence
		require.Equal(t, http.StatusNoContent, h.release("default", "web", fence, "").Code)
		h.node.finish()
		require.Equal(t, http.StatusOK, h.allocate("web", "v", 3, "").Code, "another UID")
		h.server.Stop()
	})
}
