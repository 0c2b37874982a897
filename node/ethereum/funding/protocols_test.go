package funding

import (
	"encoding/json"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/chaintest"
)

// fakeWeb3Signer stands in for Web3Signer's eth1 mode: it reads data but neither input nor chainId,
// and its result is the encoded transaction. It signs what change returns; nil is a refusal.
func fakeWeb3Signer(t *testing.T, change func(*types.DynamicFeeTx) types.TxData) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call struct {
			ID     json.RawMessage
			Method string
			Params [1]struct {
				To                                        common.Address
				Nonce, Gas                                hexutil.Uint64
				Value, MaxFeePerGas, MaxPriorityFeePerGas hexutil.Big
				Data                                      hexutil.Bytes
			}
		}
		assert.NoError(t, json.NewDecoder(r.Body).Decode(&call))
		if call.Method != "eth_signTransaction" {
			w.WriteHeader(http.StatusGatewayTimeout)
			return
		}
		p := call.Params[0]
		data := change(&types.DynamicFeeTx{
			ChainID:   big.NewInt(chaintest.SimulatedChainID),
			To:        &p.To,
			Nonce:     uint64(p.Nonce),
			Gas:       uint64(p.Gas),
			Data:      p.Data,
			Value:     p.Value.ToInt(),
			GasFeeCap: p.MaxFeePerGas.ToInt(),
			GasTipCap: p.MaxPriorityFeePerGas.ToInt(),
		})
		if data == nil {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"error":{"code":-32000,"message":"no such account"}}`, call.ID)
			return
		}
		signer := types.Signer(types.HomesteadSigner{})
		if tx, ok := data.(*types.DynamicFeeTx); ok {
			signer = types.LatestSignerForChainID(tx.ChainID)
		}
		raw, err := types.MustSignNewTx(chaintest.AccountKey(1), signer, data).MarshalBinary()
		assert.NoError(t, err)
		fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"result":"%#x"}`, call.ID, raw)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestSignerWithEthSignTransaction(t *testing.T) {
	t.Parallel()
	want, err := sign(t.Context(),
		newFunding(t, chaintest.ServeSigner(t, &chaintest.Signer{Answer: chaintest.Honest})), 9)
	require.NoError(t, err)
	f := newFunding(t, fakeWeb3Signer(t, func(tx *types.DynamicFeeTx) types.TxData { return tx }))
	got, err := sign(t.Context(), f, 9)
	require.NoError(t, err)
	require.Equal(t, want.Hash(), got.Hash())

	f.address = common.Address{1}
	_, err = sign(t.Context(), f, 9)
	require.ErrorContains(t, err, "another account")
}

func TestOnlyTheRequestedTransactionIsAccepted(t *testing.T) {
	t.Parallel()
	type tx = types.DynamicFeeTx
	const other = "another transaction"
	for name, c := range map[string]struct {
		change func(*tx) types.TxData
		says   string
	}{
		"nonce":    {func(x *tx) types.TxData { x.Nonce++; return x }, other},
		"receiver": {func(x *tx) types.TxData { x.To = &common.Address{1}; return x }, other},
		"value":    {func(x *tx) types.TxData { x.Value = common.Big1; return x }, other},
		"data":     {func(x *tx) types.TxData { x.Data = nil; return x }, other},
		"fee":      {func(x *tx) types.TxData { x.GasFeeCap = common.Big256; return x }, other},
		"chain":    {func(x *tx) types.TxData { x.ChainID = common.Big1; return x }, "chain 1 instead of 1337"},
		"legacy":   {func(*tx) types.TxData { return &types.LegacyTx{} }, "EIP-1559"},
		"refusal":  {func(*tx) types.TxData { return nil }, "no such account"},
	} {
		signed, err := sign(t.Context(), newFunding(t, fakeWeb3Signer(t, c.change)), 0)
		require.Nil(t, signed, name)
		require.ErrorIs(t, err, ErrRefused, name)
		require.ErrorContains(t, err, c.says, name)
	}
}
