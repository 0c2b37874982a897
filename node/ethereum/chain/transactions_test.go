package chain_test

import (
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestTransactionsOfABlock(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t)
	read := func(hash [32]byte) ([]chain.Transaction, error) {
		return chain.Transactions(t.Context(), nil, []string{c.Front.URL}, hash)
	}
	got, err := read(c.Backend.Commit())
	require.NoError(t, err)
	require.Empty(t, got)

	// Each transaction has its own sender, because go-ethereum may leave a sender's second one for
	// the next block.
	from := func(i int) [20]byte { return crypto.PubkeyToAddress(chaintest.AccountKey(i).PublicKey) }
	account := common.Address{7}
	contract := common.Address(c.Network().DepositContract)
	c.Pay(chaintest.AccountKey(0), account, chaintest.Ether(1), []byte("note"))
	c.Pay(chaintest.AccountKey(1), contract, chaintest.Ether(1), nil) // The contract refuses it.
	hash := c.Backend.Commit()
	got, err = read(hash)
	require.NoError(t, err)
	require.Equal(t, []chain.Transaction{
		{From: from(0), To: account, Input: "note"},
		{From: from(1), To: contract, ToContract: true, Empty: true},
	}, got)

	c.Pay(chaintest.AccountKey(0), account, chaintest.Ether(0), nil)
	got, err = read(c.Backend.Commit())
	require.NoError(t, err)
	require.Equal(t, []chain.Transaction{{From: from(0), To: account, Empty: true}}, got)

	_, err = read([32]byte{1})
	require.ErrorContains(t, err, "lacks the block")
}

func TestGloasBeginsWithItsPublishedEpoch(t *testing.T) {
	t.Parallel()
	const secondsPerEpoch = 32 * 12
	for name, epoch := range map[string]uint64{"mainnet": 505600, "hoodi": 143616, "sepolia": 353024} {
		network, err := validator.NetworkByName(name)
		require.NoError(t, err)
		require.EqualValues(t, network.GenesisTime+epoch*secondsPerEpoch, chain.GloasTime(name).Unix(), name)
	}
	require.Zero(t, chain.GloasTime("custom"))
}
