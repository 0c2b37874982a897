package signer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyEpoch0IsSignedInTheSlotBeforeGenesis(t *testing.T) {
	t.Parallel()
	genesis := time.Unix(1_800_000_000, 0)
	chain := Chain{GenesisTime: genesis, SecondsPerSlot: 12, SlotsPerEpoch: 32}
	require.NoError(t, chain.checkEpoch(31, genesis.Add(-time.Second)))
	require.ErrorIs(t, chain.checkEpoch(32, genesis.Add(-time.Second)), ErrUnavailable)
	require.NoError(t, chain.checkEpoch(63, genesis))
}
