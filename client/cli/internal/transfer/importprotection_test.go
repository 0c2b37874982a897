package transfer

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
)

func TestGatewayDoesNotMakeAnImportSkipSlashingProtection(t *testing.T) {
	t.Parallel()
	require.True(t, storesNoHistory(&client.Problem{Type: client.TypeNoWatermarks}))
	require.False(t, storesNoHistory(&client.Problem{Type: "about:blank", Status: http.StatusNotFound}))
}

// checkChainWith returns the error of checkChain if the server answers with the status and body.
func checkChainWith(t *testing.T, status int, body string) error {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}))
	defer server.Close()
	c, err := client.New(client.Config{Servers: []string{server.URL}})
	require.NoError(t, err)
	defer c.Close()
	r := &importRun{
		flags: &importFlags{}, client: c, now: time.Now,
		histories: &histories{files: []ImportedProtection{{File: "history.json"}}, roots: [][32]byte{{1}}},
	}
	return r.checkChain(t.Context())
}

func TestChainCheckNamesItsRequestOnlyOnServerErrors(t *testing.T) {
	t.Parallel()
	err := checkChainWith(t, http.StatusBadRequest,
		`{"type":"invalid-field","status":400,"detail":"another chain","requestId":"r"}`)
	require.EqualError(t, err, "history.json: another chain (400 invalid-field, request r); nothing was imported")

	err = checkChainWith(t, http.StatusInternalServerError,
		`{"type":"internal","status":500,"detail":"broken","requestId":"r"}`)
	require.ErrorContains(t, err, "history.json: import slashing protection")
}

func TestChainCheckTreatsAGatewayErrorAsAnOutage(t *testing.T) {
	t.Parallel()
	require.ErrorIs(t, checkChainWith(t, http.StatusForbidden, "blocked"), client.ErrUnavailable)
}
