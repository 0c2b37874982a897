package chain

import (
	"context"
	"errors"
	"math/big"

	"github.com/ethereum/go-ethereum/rpc"
)

const (
	// codePruned is the JSON-RPC error code for expired history (EIP-4444). Some clients return
	// null instead.
	codePruned = 4444
	// keptBlocks is the number of recent blocks that every client is expected to have.
	keptBlocks = 8192
)

// IsPruned reports whether a call failed because the client has dropped the block.
func IsPruned(err error) bool {
	var e rpc.Error
	return errors.As(err, &e) && e.ErrorCode() == codePruned
}

// MayBePruned reports whether the block is so old that a healthy client may have dropped it.
func (s Status) MayBePruned(number uint64) bool { return number+keptBlocks < uint64(s.Head.Number) }

// AllButPruned makes the calls, and fails if a call fails for any reason other than a pruned block.
// The results for pruned blocks stay unset.
func (c *Client) AllButPruned(ctx context.Context, calls ...rpc.BatchElem) error {
	if err := c.Batch(ctx, calls); err != nil {
		return err
	}
	for _, call := range calls {
		if call.Error != nil && !IsPruned(call.Error) {
			return c.callFailed(call)
		}
	}
	return nil
}

// fillGenesis supplies the known genesis hash of a public network if the client has dropped the
// genesis block.
func fillGenesis(chainID *big.Int, call *rpc.BatchElem, genesis **Block) {
	hash, public := publicGenesis[chainID.Uint64()]
	if public && *genesis == nil && (call.Error == nil || IsPruned(call.Error)) {
		*genesis = &Block{Hash: hash}
		call.Error = nil
	}
}
