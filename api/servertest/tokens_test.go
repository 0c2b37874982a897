package servertest

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
)

func TestNoTokenFile(t *testing.T) {
	t.Parallel()
	h := newHarness(t, func(c *api.Config) { c.Access.Tokens = nil })
	requireProblem(t, h.get("/v1/cluster"), http.StatusUnauthorized, problem.Unauthenticated, "")
	token := withBearer(h.state("ada", access.RoleAdmin, time.Time{}))
	require.Equal(t, http.StatusOK, h.do("", http.MethodGet, "/v1/cluster", "", token).Code)
	_, found := h.cfg.Access.Tokens.Lookup("x")
	require.False(t, found)
}
