package transfer

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
)

func TestOldServerCannotStoreSigningHistories(t *testing.T) {
	t.Parallel()
	rejected := &client.Problem{Type: "method-not-allowed", Status: http.StatusMethodNotAllowed}
	require.True(t, storesNoHistory(rejected))
}
