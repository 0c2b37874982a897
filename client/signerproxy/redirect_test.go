package signerproxy

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/redirecttest"
)

func TestTokensFollowNoRedirect(t *testing.T) {
	t.Parallel()
	p, _ := proxyOf(t, redirecttest.Elsewhere(t))
	require.Equal(t, http.StatusInternalServerError, send(p, http.MethodPost, signPath, aBlock).Code)

	_, err := openKeymanager(t, redirecttest.Gateway(t), "").list(t.Context())
	require.ErrorContains(t, err, "307")
}
