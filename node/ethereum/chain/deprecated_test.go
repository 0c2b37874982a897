package chain_test

import (
	"io"
	"log/slog"
	"net/url"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
)

func TestDeprecatedDialAndCloseLeaveOtherClientsWorking(t *testing.T) {
	t.Parallel()
	address := chaintest.NewChain(t).Front.URL
	client, err := chain.Dial(t.Context(), address)
	require.NoError(t, err)
	defer client.Close()
	others, err := chain.NewClients(nil, []string{address}, slog.New(slog.DiscardHandler), time.Now, nil)
	require.NoError(t, err)
	others.Close()

	var id hexutil.Uint64
	require.NoError(t, client.All(t.Context(), rpc.BatchElem{Method: "eth_chainId", Result: &id}))
	require.NotZero(t, id)
	_, err = chain.Dial(t.Context(), "://")
	require.ErrorContains(t, err, "--execution-rpc")
}

func TestDeprecatedWithoutURLRemovesCredentials(t *testing.T) {
	t.Parallel()
	require.Equal(t, io.EOF, chain.WithoutURL(&url.Error{Op: "Post", URL: "https://node.example/secret", Err: io.EOF}))
	require.EqualError(t, chain.WithoutURL(rpc.HTTPError{Status: "403 Forbidden", Body: []byte("secret")}),
		"HTTP status 403 Forbidden")
	require.Equal(t, io.EOF, chain.WithoutURL(io.EOF))
}
