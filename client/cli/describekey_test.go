package cli

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

// The servers give a key's ordinal only to callers who may read the audit log.
func TestDescribeKeyWithoutOrdinalShowsItsEvents(t *testing.T) {
	t.Parallel()
	key := keyWith("a1", 7)
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		switch r.URL.Path {
		case "/v1/keys/" + key.Pubkey:
			clienttest.Answer(w, key)
		case "/v1/activity":
			clienttest.Answer(w, wire.EventList{Events: []wire.Event{{Summary: "It was imported"}}})
		default:
			return false
		}
		return true
	}
	require.Contains(t, at(cluster).prints(t, "describe key "+key.Pubkey), "It was imported")
}
