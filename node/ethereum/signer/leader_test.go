package signer

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/link"
)

type unsealed struct{}

func (unsealed) Usable(*fsm.View) (string, bool) { return "", true }

// Followers of older versions do not hear of restores, and sign what the leader allows.
func TestNodeThatMissedRestoreAllowsOthersNothing(t *testing.T) {
	t.Parallel()
	link, err := link.Listen(t.Context(), "127.0.0.1:0", "")
	require.NoError(t, err)
	n, err := node.Open(node.Config{
		Name: "n1", DataDir: t.TempDir(), APIAdvertise: "http://n1.test", Sealer: unsealed{}, Logger: slog.New(slog.DiscardHandler),
	}, link)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	require.NoError(t, n.RecordRestore("n2", 1))

	s := &Signer{leader: &leader{node: n, http: link.Client(0), chain: Chain{SecondsPerSlot: 12, SlotsPerEpoch: 32}}}
	for path, handler := range s.Handlers() {
		if path == ClockPath || path == AnswersPath || path == orderPath { // These allow nothing.
			continue
		}
		answer := httptest.NewRecorder()
		handler.ServeHTTP(answer, httptest.NewRequest(http.MethodPost, path, strings.NewReader(map[string]string{SharePath: "{}"}[path])))
		require.Equal(t, http.StatusServiceUnavailable, answer.Code, path)
		require.Contains(t, answer.Body.String(), node.ErrMissedRestore.Error(), path)
	}
}
