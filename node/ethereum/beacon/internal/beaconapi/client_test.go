package beaconapi

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRateLimitIsNoAnswerAboutTheChain(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "60")
		http.Error(w, "rate limit exceeded", http.StatusNotFound)
	}))
	t.Cleanup(server.Close)
	c, err := NewClient(Config{URL: server.URL, HTTP: server.Client()})
	require.NoError(t, err)
	for range 2 {
		_, _, err = c.Block(t.Context(), Bytes32{})
		require.ErrorIs(t, err, ErrBusy)
		require.False(t, isUnsupported(err))
	}
}
