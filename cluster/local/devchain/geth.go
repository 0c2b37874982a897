package devchain

import (
	"encoding/json"
	"fmt"

	"github.com/ethereum/go-ethereum/common"
)

// GethGenesis returns the genesis block as JSON for `geth init`. It enables forks only up to
// Prague, because geth requires more settings for later ones. Deposits work the same without the
// later forks.
func GethGenesis(chainID uint64, funded common.Address, alsoFunded ...common.Address) ([]byte, error) {
	genesisBlock := genesis(Config{ChainID: chainID, Funded: funded, FundedETH: defaultBalanceETH})
	for _, account := range alsoFunded {
		genesisBlock.Alloc[account] = genesisBlock.Alloc[funded]
	}
	config := *genesisBlock.Config
	config.OsakaTime = nil
	config.BPO1Time = nil
	config.BPO2Time = nil
	config.BPO3Time = nil
	config.BPO4Time = nil
	config.BPO5Time = nil
	config.AmsterdamTime = nil
	config.BogotaTime = nil
	config.PBTTime = nil
	genesisBlock.Config = &config
	raw, err := json.MarshalIndent(genesisBlock, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("genesis of the development chain: %w", err)
	}
	return raw, nil
}

// DepositContract is the address of the deposit contract on every development chain.
func DepositContract() common.Address { return depositContract() }
