package chain

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/rpc"
)

// codeMaxAge is how long the hash of the contract's code is cached. The code itself cannot change,
// but the server behind the URL can switch to another chain.
const codeMaxAge = 10 * time.Minute

// chainFacts identify a chain. They are equal for all clients of one chain.
type chainFacts struct {
	chainID string
	genesis common.Hash
	// code is the Keccak-256 hash of the deposit contract's code, or zero if unknown.
	code       common.Hash
	codeReadAt time.Time
}

// updateStatus updates the client's status. It returns a description of the failure, or "" if the
// client responded properly.
func (e *endpoint) updateStatus(ctx context.Context, contract [20]byte, now time.Time) (problem string) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var chainID hexutil.Big
	var genesis, head *Block
	var code hexutil.Bytes
	var syncing json.RawMessage
	calls := []rpc.BatchElem{
		{Method: "eth_chainId", Result: &chainID},
		GetBlock(uint64(0), &genesis),
		GetBlock("latest", &head),
	}
	stale := e.facts == nil || now.Sub(e.facts.codeReadAt) >= codeMaxAge || e.problem != ""
	if stale {
		calls = append(calls, rpc.BatchElem{
			Method: "eth_getCode",
			Args:   []any{common.Address(contract), "latest"},
			Result: &code,
		})
	}
	calls = append(calls, rpc.BatchElem{Method: "eth_syncing", Result: &syncing})
	if err := e.client.rpc.Batch(ctx, calls); err != nil {
		return "request failed: " + withAdvice(err)
	}
	fillGenesis(chainID.ToInt(), &calls[1], &genesis)
	for _, call := range calls[:len(calls)-1] {
		if call.Error != nil {
			return fmt.Sprintf("it answered %s with an error: %v", call.Method, call.Error)
		}
	}
	if genesis == nil || head == nil {
		return "it has no blocks"
	}
	f := chainFacts{chainID: chainID.ToInt().String(), genesis: genesis.Hash}
	e.responded = true
	e.head = uint64(head.Number)
	e.problem = SyncProblem(syncing)
	e.backoff.Reset()
	switch {
	case e.problem != "":
		// The client is syncing, so its head may be older than the contract. The code stays
		// unknown.
	case stale:
		f.code = crypto.Keccak256Hash(code)
		f.codeReadAt = now
	default:
		f.code = e.facts.code
		f.codeReadAt = e.facts.codeReadAt
	}
	e.facts = &f
	return ""
}

// SyncProblem interprets the response to eth_syncing, which is either false or the progress. It
// describes the problem if the client is more than maxLag blocks behind. Otherwise it returns "",
// also for a client that is still indexing its blocks.
func SyncProblem(response json.RawMessage) string {
	var progress struct {
		Current hexutil.Uint64 `json:"currentBlock"`
		Highest hexutil.Uint64 `json:"highestBlock"`
	}
	if json.Unmarshal(response, &progress) != nil || progress.Highest <= progress.Current+maxLag {
		return ""
	}
	return fmt.Sprintf("it is syncing, at block %d of %d", uint64(progress.Current), uint64(progress.Highest))
}
