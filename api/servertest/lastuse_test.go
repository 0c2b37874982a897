package servertest

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
)

func (h *harness) lastUse(token string) time.Time {
	list := read[wire.TokenList](h.T, h.do(access.RoleAdmin, http.MethodGet, "/v1/tokens", "")).Tokens
	return list[slices.IndexFunc(list, func(t wire.Token) bool { return t.ID == idOfToken(token) })].LastUsed
}

func TestTokenListShowsTheLastUse(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		_, exchange := h.withReports(facts.Report{}, func(http.ResponseWriter, *http.Request) {})
		tokens := []string{
			h.state("for ever", access.RoleViewer, time.Time{}),
			h.state("for an hour", access.RoleViewer, time.Now().Add(time.Hour)),
			h.tokenOfPod("v1"),
		}
		used := time.Now()
		for _, token := range tokens {
			require.Zero(h, h.lastUse(token))
			require.Equal(h, http.StatusOK, h.get("/v1/cluster", withBearer(token)).Code)
		}
		h.advance(2 * time.Hour)
		exchange()
		for _, token := range tokens {
			require.WithinDuration(h, used, h.lastUse(token), time.Second)
		}
	})
}
