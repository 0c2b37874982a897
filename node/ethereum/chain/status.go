package chain

import (
	"context"
	"slices"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// Status is the status of a chain at one time.
type Status struct {
	Genesis, Head *Block
	// Final is the number of the newest final block. It is valid only if HasFinal is set.
	Final    uint64
	HasFinal bool
}

// IsFinal reports whether the block with this number can no longer change.
func (s Status) IsFinal(number uint64) bool { return s.HasFinal && number <= s.Final }

// ReadStatus reads the chain's status and checks the chain ID. The parameters must and may are
// additional calls to send in the same batch. ReadStatus fails if a call in must fails, but ignores
// failed calls in may.
func (c *Client) ReadStatus(
	ctx context.Context, network validator.Network, confirmations uint64, must, may []rpc.BatchElem,
) (s Status, err error) {
	var chainID hexutil.Big
	var finalized *Block
	needed := append([]rpc.BatchElem{
		{Method: "eth_chainId", Result: &chainID},
		GetBlock(uint64(0), &s.Genesis),
		GetBlock("latest", &s.Head),
	}, must...)
	// The call for the finalized block may fail or return null, as it does before the first block
	// is finalized.
	calls := slices.Concat(needed, []rpc.BatchElem{GetBlock("finalized", &finalized)}, may)
	if err := c.Batch(ctx, calls); err != nil {
		return s, err
	}
	fillGenesis(chainID.ToInt(), &calls[1], &s.Genesis)
	for _, call := range calls[:len(needed)] {
		if call.Error != nil {
			return s, c.callFailed(call)
		}
	}
	if s.Genesis == nil || s.Head == nil {
		return s, waiting.For(waiting.ChainUnreachable,
			"execution client %s has no blocks: wait until it has synced", c.URL)
	}
	if id := chainID.ToInt(); !id.IsUint64() || id.Uint64() != network.ChainID {
		return s, waiting.For(waiting.WrongChainID,
			"execution client %s has chain ID %s, expected %d for network %s: correct --execution-rpc or --network",
			c.URL, id, network.ChainID, network.Name)
	}
	s.Final, s.HasFinal = finalBlock(uint64(s.Head.Number), finalized, confirmations)
	return s, nil
}

// finalBlock returns the number of the newest final block. Normally that is the finalized block. If
// confirmations is set (on custom networks only), it is the newest block with that many
// confirmations. The head block has one confirmation.
func finalBlock(head uint64, finalized *Block, confirmations uint64) (uint64, bool) {
	if confirmations > 0 {
		return max(head+1, confirmations) - confirmations, head+1 >= confirmations
	}
	if finalized == nil {
		return 0, false
	}
	return uint64(finalized.Number), true
}
