package client_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestEventStreamContinuesOnAnotherMember(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3)
	var revoked atomic.Bool
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		const change = "event: change\ndata: {\"id\":%q}\n"
		switch {
		case r.URL.Path != "/v1/events":
			return false
		case node == 0 && !revoked.Load():
			fmt.Fprintf(w, "event: heartbeat\ndata: {}\n\n"+change+"\n"+change, "1", "incomplete")
		case node == 1 && !revoked.Swap(true):
			fmt.Fprintf(w, change+"\nevent: reset\ndata: {}\n\n", "after "+r.URL.Query().Get("after"))
		default:
			clienttest.Problem(w, http.StatusUnauthorized, client.TypeUnauthenticated, "revoked")
		}
		return true
	}
	c, err := client.New(client.Config{Servers: cluster.URLs()[:1], Token: clienttest.Token})
	require.NoError(t, err)
	defer c.Close()
	var ids []string
	err = c.Follow(t.Context(), func(e wire.Event) { ids = append(ids, e.ID) })
	require.ErrorContains(t, err, "revoked")
	require.Equal(t, []string{"", "1", "after 1", ""}, ids)
}
