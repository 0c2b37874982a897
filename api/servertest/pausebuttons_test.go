package servertest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
)

func TestPageOffersAKeyPauseOnlyIfItHasAnEffect(t *testing.T) {
	t.Parallel()
	const button = "Pause key…"
	h := withSigner(t)
	remote := "/ui/key?open=" + h.remoteKeys("web", "u1", 1).Keys[0]
	inKeystore := "/ui/key?open=" + h.assignKeys("files", "u2", 1).Keys[0]
	operator := withBearer(h.tokens[access.RoleOperator])
	require.Contains(t, h.pageText(remote, operator), button)
	require.NotContains(t, h.pageText(inKeystore, operator), button)

	withoutThePool := h.limitedToken(access.RoleOperator, []string{"default"}, nil)
	require.NotContains(t, h.pageText(remote, withoutThePool), button)

	h.pause(`{"pods":["default/web"]}`)
	require.NotContains(t, h.pageText(remote, operator), button)
}

func TestPageDoesNotOfferToPauseAPausedPool(t *testing.T) {
	t.Parallel()
	const button = "Pause pool default…"
	h := withSigner(t)
	h.remoteKeys("web", "u1", 1)
	operator := withBearer(h.tokens[access.RoleOperator])
	require.Contains(t, h.pageText("/ui/pools", operator), button)
	h.pause(`{"all":true}`)
	require.NotContains(t, h.pageText("/ui/pools", operator), button)
}
