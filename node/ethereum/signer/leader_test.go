package signer

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/test/nodetest"
)

// Followers of older versions do not hear of restores, and sign what the leader allows.
func TestNodeThatMissedARestoreAllowsNoSignature(t *testing.T) {
	t.Parallel()
	n := nodetest.Open(t, node.Config{})
	require.NoError(t, n.RecordRestore("n2", 1))

	s := &Signer{leader: &leaderClient{
		node:  n.Node,
		http:  n.Link.Client(0),
		chain: Chain{SecondsPerSlot: 12, SlotsPerEpoch: 32},
	}}
	for path, handler := range s.Handlers() {
		if path == ClockPath || path == AnswersPath || path == orderPath { // These allow nothing.
			continue
		}
		answer := httptest.NewRecorder()
		handler.ServeHTTP(answer, httptest.NewRequest(http.MethodPost, path,
			strings.NewReader(map[string]string{SharePath: "{}"}[path])))
		require.Equal(t, http.StatusServiceUnavailable, answer.Code, path)
		require.Contains(t, answer.Body.String(), node.ErrMissedRestore.Error(), path)
	}
}
