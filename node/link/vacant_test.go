package link_test

import (
	"context"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// A wrong verdict would be dangerous: a copy of a data folder takes the place of a member whose
// address is vacant.
func TestMemberThatDropsTheConnectionIsNotVacant(t *testing.T) {
	t.Parallel()
	k := rafttest.Link(t, rafttest.Address(), "", nil)
	defer k.Close()
	ask := func() error {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+rafttest.Address(), nil)
		require.NoError(t, err)
		_, err = k.Client(0).Do(request) //nolint:bodyclose // There is no response.
		require.Error(t, err)
		return err
	}
	require.ErrorIs(t, ask(), link.ErrVacant)

	k.Dialer = func(context.Context, string) (net.Conn, error) {
		client, server := net.Pipe()
		return client, server.Close()
	}
	require.NotErrorIs(t, ask(), link.ErrVacant)
}
