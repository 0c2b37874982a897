package beacon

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
	c, err := newClient(Config{URL: server.URL, HTTP: server.Client()}.complete())
	require.NoError(t, err)
	for range 2 {
		_, _, err = c.block(t.Context(), bytes32{})
		require.ErrorIs(t, err, errBusy)
		require.False(t, isUnsupported(err))
	}
}

func TestOneNodeWithTwoKeysDoesNotConfirmTwice(t *testing.T) {
	t.Parallel()
	err := Confirmation{Needed: 2, Mode: Enforce}.Check([]string{"https://a/?key=1", "https://a?key=2"})
	require.ErrorContains(t, err, "would count twice")
}
