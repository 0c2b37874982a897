package servertest

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMetricsNeedATokenBehindAProxy(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.remote = "127.0.0.1:5"
	require.Equal(t, http.StatusOK, h.do("", http.MethodGet, "/metrics", "").Code)
	forwarded := h.do("", http.MethodGet, "/metrics", "", header("Forwarded", "for=192.0.2.1"))
	require.Equal(t, http.StatusUnauthorized, forwarded.Code)
}
