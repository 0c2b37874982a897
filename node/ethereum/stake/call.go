// Package stake checks and encodes transactions that change existing validators: top-ups,
// withdrawals and exits (EIP-7002), and consolidations (EIP-7251). The contracts accept any request
// and keep its ETH, even if the beacon chain then ignores the request. So every operation is
// checked first. Package deposits signs and sends the transactions.
package stake

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/big"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/params"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// GasLimit is the gas limit of a stake change. It covers the worst case, in which the contract
	// queues the request in storage slots that were never used before. A gas estimate could miss
	// that case, because the position in the queue depends on other requests. Unused gas costs
	// nothing.
	GasLimit = 1_000_000
	// minFeeWei is the lowest fee that is sent to a system contract with a request. An empty queue
	// requires only 1 wei, but the required fee grows exponentially with the queue, and a
	// transaction that pays too little reverts.
	minFeeWei = params.GWei
	// maxFeeWei is the maximum fee that a request offers. The contract does not refund any excess.
	maxFeeWei = params.Ether / 100
)

// Call is a transaction without sender, nonce and gas fees.
type Call struct {
	To    common.Address
	Input []byte
	Wei   *big.Int
	// FeeWei is what the contract demanded for a request when Wei was chosen. It is 0 for a top-up.
	FeeWei int64
}

// ErrFeeTooHigh means that a request is not possible until the contract's queue is shorter. It
// wraps [ErrImpossible].
var ErrFeeTooHigh = impossible("many requests are queued")

// Contract returns the address of the contract to call for an operation.
func Contract(network validator.Network, op *fsmpb.StakeOperation) common.Address {
	switch op.GetKind() {
	case fsmpb.StakeOperation_KIND_TOP_UP:
		return network.DepositContract
	case fsmpb.StakeOperation_KIND_CONSOLIDATION:
		return params.ConsolidationQueueAddress
	case fsmpb.StakeOperation_KIND_PQ_REQUEST:
		return common.BytesToAddress(op.GetContract())
	default:
		return params.WithdrawalQueueAddress
	}
}

// NewCall encodes a valid operation. A withdrawal, exit or consolidation offers twice the
// contract's fee, but at least minFeeWei. Errors wrap [ErrImpossible] or come from the execution
// client.
func NewCall(
	ctx context.Context,
	client *chain.Client,
	network validator.Network,
	op *fsmpb.StakeOperation,
	credentials validator.Credentials,
) (call Call, err error) {
	call.To = Contract(network, op)
	switch op.GetKind() {
	case fsmpb.StakeOperation_KIND_TOP_UP:
		// A top-up needs no signature, because the beacon chain verifies only the signature of a
		// key's first deposit.
		call.Input, call.Wei, err = chain.DepositCall(validator.DepositData{
			PublicKey: validator.PublicKey(op.GetPubkey()), Credentials: credentials, AmountGwei: op.GetAmountGwei(),
		})
		return call, err
	case fsmpb.StakeOperation_KIND_CONSOLIDATION:
		call.Input = ConsolidationInput(op)
	default:
		// An exit is a withdrawal with the amount 0.
		call.Input = binary.BigEndian.AppendUint64(nameOf(op.GetPubkey(), op.GetIzarKey()), op.GetAmountGwei())
	}
	call.FeeWei, err = readFee(ctx, client, call.To)
	call.Wei = big.NewInt(max(2*call.FeeWei, minFeeWei))
	return call, err
}

// ConsolidationInput returns the only part of a [Call] in which consolidations differ.
func ConsolidationInput(op *fsmpb.StakeOperation) []byte {
	return append(nameOf(op.GetPubkey(), op.GetIzarKey()), nameOf(op.GetTarget(), op.GetIzarTarget())...)
}

// nameOf returns the 48 bytes by which a request names a validator.
func nameOf(pubkey, izarKey []byte) []byte {
	if len(izarKey) == 0 {
		return slices.Clone(pubkey)
	}
	padded := validator.PadIzarKey(izarKey)
	return padded[:]
}

// readFee returns a system contract's current fee in wei. The contract returns it when it is called
// without input.
func readFee(ctx context.Context, client *chain.Client, contract common.Address) (int64, error) {
	var output hexutil.Bytes
	getFee := rpc.BatchElem{
		Method: "eth_call",
		Args:   []any{map[string]any{"to": contract}, "latest"},
		Result: &output,
	}
	if err := client.All(ctx, getFee); err != nil {
		return 0, fmt.Errorf("read the fee of contract %s: %w", contract, err)
	}
	if len(output) != common.HashLength {
		return 0, impossible("the chain has no system contract at %s: it needs the Prague fork", contract)
	}
	fee := new(big.Int).SetBytes(output)
	if fee.Cmp(big.NewInt(maxFeeWei/2)) > 0 {
		return 0, fmt.Errorf(
			"%w, so the fee is now %s wei per request, and the limit is 0.005 ETH: try again later",
			ErrFeeTooHigh,
			fee,
		)
	}
	return fee.Int64(), nil
}
