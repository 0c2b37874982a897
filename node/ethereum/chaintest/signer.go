package chaintest

import (
	"context"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/ethereum/go-ethereum/signer/core/apitypes"
	"github.com/stretchr/testify/require"
)

// Signer is a simulated external signer for the account of AccountKey(1).
type Signer struct {
	Asked  atomic.Int32
	Answer func(ctx context.Context, n int, tx *types.Transaction) (*types.Transaction, error)
}

// Version implements account_version of clef's JSON-RPC.
func (a *Signer) Version() string { return "6.1.0" }

// SignTransaction implements account_signTransaction.
func (a *Signer) SignTransaction(ctx context.Context, args apitypes.SendTxArgs) (any, error) {
	tx, err := args.ToTransaction()
	if err != nil {
		return nil, err
	}
	signed, err := a.Answer(ctx, int(a.Asked.Add(1)), tx)
	if err != nil || signed == nil {
		return map[string]any{}, err
	}
	raw, err := signed.MarshalBinary()
	return map[string]any{"raw": hexutil.Bytes(raw), "tx": signed}, err
}

// Honest signs every transaction.
func Honest(_ context.Context, _ int, tx *types.Transaction) (*types.Transaction, error) {
	return types.SignTx(tx, types.LatestSignerForChainID(tx.ChainId()), AccountKey(1))
}

// ServeSigner serves the signer over HTTP and returns its URL.
func ServeSigner(t *testing.T, a *Signer) (url string) {
	t.Helper()
	server := rpc.NewServer()
	require.NoError(t, server.RegisterName("account", a))
	front := httptest.NewServer(server)
	t.Cleanup(front.Close)
	return front.URL
}
