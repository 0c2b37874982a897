package chaintest

import (
	"encoding/json"
	"maps"
	"math/big"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
)

// prunedError is the response of go-ethereum and reth for dropped history.
const prunedError = `{"code":4444,"message":"pruned history unavailable"}`

// EarlierDeposits makes the contract begin with a number of deposits that have no events.
func EarlierDeposits(n int64) func(types.GenesisAlloc) {
	return func(alloc types.GenesisAlloc) {
		contract := alloc[ContractAddress]
		contract.Storage = maps.Clone(contract.Storage)
		// deposit_count is in this storage slot.
		contract.Storage[common.Hash{31: 0x20}] = common.BigToHash(big.NewInt(n))
		alloc[ContractAddress] = contract
	}
}

// Prune simulates a client that has dropped all blocks and logs before the given block number. The
// genesis block is kept.
func (f *Front) Prune(before uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pruned = before
}

func (c Call) isBefore(block uint64, result json.RawMessage) bool {
	var filter struct{ FromBlock *hexutil.Uint64 }
	var number hexutil.Uint64
	switch c.Method {
	case "eth_getLogs":
		// A request by block hash names no number, but its logs do.
		var logs []struct{ BlockNumber hexutil.Uint64 }
		if json.Unmarshal(result, &logs) == nil && len(logs) > 0 && uint64(logs[0].BlockNumber) < block {
			return true
		}
		hasStart := json.Unmarshal(c.Params[0], &filter) == nil && filter.FromBlock != nil
		return hasStart && uint64(*filter.FromBlock) < block
	case "eth_getBlockByNumber":
		return json.Unmarshal(c.Params[0], &number) == nil && number > 0 && uint64(number) < block
	}
	return false
}
