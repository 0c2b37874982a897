package keys

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
)

func TestGatewayDoesNotMakeAnImportSkipSlashingProtection(t *testing.T) {
	t.Parallel()
	require.True(t, storesNoHistory(&client.Problem{Type: client.TypeNotFound, Status: http.StatusNotFound}))
	require.False(t, storesNoHistory(&client.Problem{Type: "about:blank", Status: http.StatusNotFound}))
}
