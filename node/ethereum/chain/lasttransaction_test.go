package chain_test

import (
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
)

func TestLastTransactionOfABlock(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t)
	// Each transaction has its own sender, because go-ethereum may leave a sender's second one for the next block.
	from := crypto.PubkeyToAddress(chaintest.AccountKey(1).PublicKey)
	account := common.Address{7}
	contract := common.Address(c.Network().DepositContract)
	for _, tc := range []struct {
		pays []common.Address
		want chain.Transaction
	}{
		{nil, chain.Transaction{}},
		{[]common.Address{contract, account}, chain.Transaction{From: from, To: account}},
		{[]common.Address{account, contract}, chain.Transaction{From: from, To: contract, ToContract: true}},
	} {
		for sender, to := range tc.pays {
			c.Pay(chaintest.AccountKey(sender), to, chaintest.Ether(1), nil)
		}
		got, err := chain.LastTransaction(t.Context(), nil, []string{c.Front.URL}, c.Backend.Commit())
		require.NoError(t, err)
		require.Equal(t, tc.want, got)
	}
	_, err := chain.LastTransaction(t.Context(), nil, []string{c.Front.URL}, [32]byte{1})
	require.ErrorContains(t, err, "lacks the block")
}
