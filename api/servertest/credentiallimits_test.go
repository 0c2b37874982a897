package servertest

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestRateLimitOfAPodCoversAllItsUIDs(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := seeded(t, withLeases)
		token := withBearer(h.state("shared", access.RoleOperator, time.Time{}, "default"))
		renew := func(pod string, uid int) *responseRecorder {
			return h.do("", http.MethodPost,
				fmt.Sprintf("/v1/allocations/default/%s/lease?podUid=%d", pod, uid), "", token)
		}
		for uid := range 100 {
			requireProblem(t, renew("flood", uid), http.StatusConflict, problem.NotTheHolder, "")
		}
		before := h.node.View().Meta().GetAppliedIndex()
		requireProblem(t, renew("flood", 100), http.StatusTooManyRequests, problem.TooManyRequests, "")
		require.Equal(t, http.StatusTooManyRequests,
			h.do("", http.MethodDelete, "/v1/allocations/default/flood?fence=1", "", token).Code)
		require.Equal(t, before, h.node.View().Meta().GetAppliedIndex())
		require.InDelta(t, 2, h.deniedCount("too-many-changes"), 0)
		requireProblem(t, renew("other", 1), http.StatusConflict, problem.NotTheHolder, "")
	})
}

func TestHeldRequestsOfOneCredentialAreLimited(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := seeded(t)
		token := withBearer(h.state("flood", access.RoleOperator, time.Time{}, "default"))
		body := `{"namespace":"default","pod":"p","podUid":"1","keys":1}` + strings.Repeat(" ", 1000<<10)
		var open sync.WaitGroup
		for range 50 {
			open.Go(func() { h.do("", http.MethodPost, "/v1/allocations?wait=10s", body, token) })
			synctest.Wait()
		}
		open.Wait()
		require.InDelta(t, 2, h.deniedCount("too-much-at-once"), 0)
	})
}

func TestRateLimitChargesTheSizeOfAnAnswer(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := seeded(t)
		token := withBearer(h.state("flood", access.RoleOperator, time.Time{}, "default"))
		// These held requests leave exactly the memory for one request without its answer.
		const body = `{"namespace":"default","pod":"p","podUid":"1","keys":1}`
		var open sync.WaitGroup
		for left := access.CredentialMemory - access.RequestMemory; left > 0; {
			memory := min(left, 2<<20)
			left -= memory
			padded := body + strings.Repeat(" ", (memory-access.RequestMemory)/2-len(body))
			open.Go(func() { h.do("", http.MethodPost, "/v1/allocations?wait=10s", padded, token) })
			synctest.Wait()
		}
		require.Equal(t, http.StatusTooManyRequests,
			h.do("", http.MethodGet, "/v1/allocations/default/p", "", token).Code)
		open.Wait()
		require.InDelta(t, 1, h.deniedCount("too-much-at-once"), 0)
	})
}
