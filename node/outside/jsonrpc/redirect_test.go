package jsonrpc

import (
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/rpc"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/test/redirecttest"
)

func TestKeyInTheURLFollowsNoRedirect(t *testing.T) {
	t.Parallel()
	s, err := new(outside.Services).At(redirecttest.Gateway(t) + "/key-4711")
	require.NoError(t, err)
	c := &Client{Service: s, Timeout: time.Minute, MaxResponse: 1 << 16}
	err = c.request(t.Context(), []rpc.BatchElem{{Method: "test_next", Result: new(int64)}}, false)
	require.ErrorContains(t, err, "redirects to")
	require.NotContains(t, err.Error(), "4711")
}
