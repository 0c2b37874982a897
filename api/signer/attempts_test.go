package signer

import (
	"log/slog"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/node/test/logtest"
)

func TestDenialNamesOperationAndCredential(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	log := &logtest.Log{}
	h.server.cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	token := h.tokens[access.RoleViewer]
	w := h.do(http.MethodPost, "/api/v1/eth2/sign/"+token, syncMessage, func(r *http.Request) {
		r.SetBasicAuth("1", token)
		r.Header.Set("X-Request-Id", token)
	})
	require.Equal(t, http.StatusUnauthorized, w.Code)
	require.Contains(t, log.String(), "method=POST route=/api/v1/eth2/sign/{identifier} caller=some-viewer")
	require.Regexp(t, "credential=[0-9a-f]{16} ", log.String())
	require.NotContains(t, log.String(), token)
}
