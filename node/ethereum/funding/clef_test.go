package funding

import (
	"math/big"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/chaintest"
)

func TestClefGetsOneRequestPerSignature(t *testing.T) {
	t.Parallel()
	clef := rpc.NewServer()
	require.NoError(t, clef.RegisterName("account", &chaintest.Signer{Answer: chaintest.Honest}))
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		clef.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	f := newFunding(t, server.URL)
	_, err := sign(t.Context(), f, 0)
	require.NoError(t, err)

	requests.Store(0)
	_, err = sign(t.Context(), f, 1)
	require.NoError(t, err)
	require.EqualValues(t, 1, requests.Load())
}

func TestClefIsAskedForTheTransactionsChainID(t *testing.T) {
	t.Parallel()
	chainID := big.NewInt(chaintest.SimulatedChainID)
	f := newFunding(t, chaintest.ServeSigner(t, &chaintest.Signer{Answer: chaintest.Honest}))
	tx := &types.DynamicFeeTx{To: &chaintest.ContractAddress}
	signed, err := f.SignTx(t.Context(), types.NewTx(tx), chainID)
	require.NoError(t, err)
	require.Equal(t, chainID, signed.ChainId())

	tx.ChainID = big.NewInt(1)
	_, err = f.SignTx(t.Context(), types.NewTx(tx), chainID)
	require.ErrorIs(t, err, ErrRefused)
}

func TestClefSignsATransactionWithoutAReceiver(t *testing.T) {
	t.Parallel()
	chainID := big.NewInt(chaintest.SimulatedChainID)
	f := newFunding(t, chaintest.ServeSigner(t, &chaintest.Signer{Answer: chaintest.Honest}))
	tx := types.NewTx(&types.DynamicFeeTx{ChainID: chainID, Data: []byte{1}})
	signed, err := f.SignTx(t.Context(), tx, chainID)
	require.NoError(t, err)
	require.Nil(t, signed.To())
}
