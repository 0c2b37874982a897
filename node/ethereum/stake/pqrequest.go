package stake

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/chain"
)

// PQGasLimit is the gas limit of a post-quantum request. From Amsterdam on, a registration in
// storage slots that were never used takes 643,000, and the contract's very first takes 741,000.
const PQGasLimit = 1_000_000

// IsRevert reports whether the error of a simulated call says that the contract has refused it.
// Every other error is the execution client's own, and says nothing about the call.
func IsRevert(err error) bool {
	return err != nil && strings.Contains(strings.ToLower(err.Error()), "revert")
}

// TakesPQRequests reports whether the registration contract is still open (EIP-8588). It simulates
// a consolidation, which needs no proof, on the first execution client that answers.
func (p *Planner) TakesPQRequests(ctx context.Context, contract common.Address) (bool, error) {
	const consolidationLength = 128
	var failures []error
	for _, url := range p.RPC {
		client, err := chain.NewClient(p.Services, url)
		if err != nil {
			return false, err
		}
		call := map[string]any{"to": contract, "input": make(hexutil.Bytes, consolidationLength)}
		calls := []rpc.BatchElem{{Method: "eth_call", Args: []any{call, "latest"}, Result: new(hexutil.Bytes)}}
		err = client.Batch(ctx, calls)
		if err == nil && (calls[0].Error == nil || IsRevert(calls[0].Error)) {
			return calls[0].Error == nil, nil
		}
		failures = append(failures, err, calls[0].Error)
	}
	return false, fmt.Errorf("no execution client simulates a request: %w", errors.Join(failures...))
}
