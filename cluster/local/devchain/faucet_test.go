package devchain

import (
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"
)

func TestGenesisFundsTheFaucet(t *testing.T) {
	t.Parallel()
	config := Config{ChainID: DefaultChainID, Funded: common.Address{1}, Faucet: common.Address{2}}
	require.Equal(t, wei(defaultBalanceETH), genesis(config).Alloc[config.Faucet].Balance)
}
