package chaintest

import (
	"maps"
	"math/big"
	"sync"
	"testing"

	"github.com/ethereum/go-ethereum/core"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/params"
)

// Fork names the rules of a chain.
type Fork string

// Public networks run these forks. Amsterdam charges more gas for new state, and logs every
// transfer of ETH. Bogota is the execution layer of Heze.
const (
	Osaka     Fork = "Osaka"
	Amsterdam Fork = "Amsterdam"
	Bogota    Fork = "Bogota"
)

// Crossing is a chain that starts with Osaka, and forks at the blocks AmsterdamBlock and
// BogotaBlock.
const Crossing Fork = "Crossing"

// These blocks lie in one epoch.
const (
	AmsterdamBlock = 12
	BogotaBlock    = 14
)

// OnEachFork runs a parallel subtest with a new chain for each fork.
func OnEachFork(t *testing.T, test func(t *testing.T, c *Chain)) {
	t.Helper()
	for _, fork := range []Fork{Osaka, Amsterdam, Bogota} {
		t.Run(string(fork), func(t *testing.T) {
			t.Parallel()
			test(t, NewChainAt(t, fork))
		})
	}
}

var genesisAccounts = sync.OnceValue(func() types.GenesisAlloc {
	alloc := core.SystemContractAllocs()
	alloc[ContractAddress] = core.DefaultHoodiGenesisBlock().Alloc[ContractAddress]
	for n := range RichAccounts {
		alloc[crypto.PubkeyToAddress(AccountKey(n).PublicKey)] = types.Account{Balance: Ether(1_000_000)}
	}
	return alloc
})

func newGenesis(fork Fork) *core.Genesis {
	config := *params.AllDevChainProtocolChanges
	config.BogotaTime = nil
	config.AmsterdamTime = nil
	switch fork {
	case Osaka:
	case Amsterdam:
		config.AmsterdamTime = new(uint64)
	case Bogota:
		config.AmsterdamTime = new(uint64)
		config.BogotaTime = new(uint64)
	case Crossing: // The time of a block is its number.
		config.AmsterdamTime = new(uint64(AmsterdamBlock))
		config.BogotaTime = new(uint64(BogotaBlock))
	}
	return &core.Genesis{
		Config:   &config,
		GasLimit: ethconfig.Defaults.Miner.GasCeil,
		BaseFee:  big.NewInt(params.GWei),
		Alloc:    maps.Clone(genesisAccounts()),
	}
}
