package devchain

import (
	"math/big"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/params"

	"github.com/keysteward/keysteward/node/ethereum/pqcontracts"
)

// gasLimit is the gas limit of a block. It suffices for more than 200 deposits.
const gasLimit = 60_000_000

// defaultBalanceETH is the default balance in the genesis block.
const defaultBalanceETH = 1_000_000_000

// depositContract returns the address that the deposit contract has on mainnet and Hoodi.
func depositContract() common.Address {
	return params.HoodiChainConfig.DepositContractAddress
}

// genesis returns the genesis block. The block must stay the same in later versions, or they cannot
// open existing data folders.
func genesis(c Config) *core.Genesis {
	alloc := types.GenesisAlloc{}
	// The system contracts are listed explicitly. go-ethereum's own list grows with each fork,
	// which would change the genesis block.
	system := core.SystemContractAllocs()
	included := []common.Address{
		params.WithdrawalQueueAddress, params.ConsolidationQueueAddress,
		params.BuilderDepositAddress, params.BuilderExitAddress, params.DeterministicFactoryAddress,
	}
	for _, address := range included {
		alloc[address] = system[address]
	}
	// Copy the deposit contract from Hoodi's genesis block, which includes the storage that the
	// constructor initializes.
	alloc[depositContract()] = core.DefaultHoodiGenesisBlock().Alloc[depositContract()]
	if c.PQContracts {
		pqcontracts.AddTo(alloc)
	}
	alloc[c.Funded] = types.Account{Balance: wei(c.FundedETH)}
	if c.Faucet != (common.Address{}) {
		alloc[c.Faucet] = types.Account{Balance: wei(defaultBalanceETH)}
	}

	return &core.Genesis{
		Config:     chainConfig(c.ChainID),
		ExtraData:  []byte("keysteward devchain"),
		GasLimit:   gasLimit,
		BaseFee:    big.NewInt(params.InitialBaseFee),
		Difficulty: new(big.Int),
		Alloc:      alloc,
	}
}

func wei(eth uint64) *big.Int {
	return new(big.Int).Mul(new(big.Int).SetUint64(eth), big.NewInt(params.Ether))
}

// chainConfig enables every fork up to Osaka from the first block on.
func chainConfig(chainID uint64) *params.ChainConfig {
	config := *params.AllDevChainProtocolChanges
	config.ChainID = new(big.Int).SetUint64(chainID)
	config.DepositContractAddress = depositContract()
	config.AmsterdamTime = nil
	config.BogotaTime = nil
	return &config
}
