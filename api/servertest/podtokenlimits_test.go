package servertest

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
)

func TestOnlyAnAdminWithoutLimitsGetsAnEndlessPodToken(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	own := h.tokenOfPod("web-0")
	_, endless := newToken(t, func(b *wire.NewToken) {
		*b = wire.NewToken{
			Name: "endless", Role: wire.TokenRolePod, Namespaces: []string{"staking"}, Pod: "web-0", MaxKeys: 1,
			Sha256: b.Sha256,
		}
	})
	requests := map[string]string{
		"/v1/tokens":        endless,
		"/v1/tokens/extend": `{"ids":["` + idOfToken(own) + `"],"neverExpires":true}`,
	}
	for name, as := range map[string]requestOption{
		"the token's holder":   header("Authorization", "Bearer "+own),
		"an operator":          h.limitedToken(access.RoleOperator, nil, nil),
		"an admin with limits": h.limitedToken(access.RoleAdmin, []string{"staking"}, nil),
	} {
		for path, body := range requests {
			require.Equal(t, http.StatusForbidden, h.do("", http.MethodPost, path, body, as).Code, name+": "+path)
		}
	}
	for path, body := range requests {
		require.NotContains(t, h.admin(http.MethodPost, path, body, http.StatusOK).Body.String(), `"expires"`)
	}
}
