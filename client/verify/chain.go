package verify

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/outside/jsonrpc"
)

var (
	// ErrChain is wrapped if the execution client is unreachable or unreliable.
	ErrChain = errors.New("the execution client")
	// ErrOtherChain is wrapped if the execution client is on another chain than the cluster's
	// deposits.
	ErrOtherChain = errors.New("the execution client is on another chain")
	// ErrPruned is wrapped, together with ErrChain, if the execution client has deleted
	// DepositEvents that are needed.
	ErrPruned = errors.New("has pruned its history")

	errNoContract = errors.New("no deposit contract")
)

// These are the topic of DepositEvent and the call data of get_deposit_count().
var (
	depositTopic = common.HexToHash("0x649bbc62d0e31342afea4e5cd82d4049e7e1ee912fc0889aa790803be39038c5")
	countInput   = hexutil.Bytes{0x62, 0x1f, 0xd1, 0x30}
)

// Event is a DepositEvent.
type Event struct {
	validator.DepositData

	Index       uint64 // Index is the number of earlier deposits to the contract.
	BlockNumber uint64
	BlockHash   common.Hash
	TxHash      common.Hash
}

// Transaction is a transaction in a block.
type Transaction struct {
	From  common.Address
	To    *common.Address
	Nonce uint64
	Value *big.Int // Value is in wei.
}

// Chain has the on-chain data that is compared with a cluster's records.
type Chain struct {
	ID      uint64
	Genesis common.Hash
	// Head is the newest block that was read.
	Head uint64
	// Events has the events of the cluster's keys, in the chain's order.
	Events map[validator.PublicKey][]Event
	// Transactions has the transactions that emitted the entries of Events.
	Transactions map[common.Hash]Transaction
	// Nonces has the number of included transactions of each funding account.
	Nonces map[common.Address]uint64
	// Unproven is a warning that DepositEvents before the start block may have been missed. It is
	// empty if the number of deposits before that block is known.
	Unproven string
}

// notes returns informational remarks for the verification report. They do not count as mismatches
// between the chain and the cluster's records.
func (c *Chain) notes(books *Books) (notes []string) {
	if c.Unproven != "" {
		notes = append(notes, c.Unproven)
	}
	genesis := 0
	for _, k := range books.Keys {
		key, err := validator.ParsePublicKey(k.Pubkey)
		if err == nil && c.mayPrecedeEvents(k) && len(c.Events[key]) == 0 {
			genesis++
		}
	}
	if genesis > 0 {
		notes = append(notes, fmt.Sprintf(
			"keys that have no DepositEvent, but are known to the servers' beacon node: %d (genesis validators, or "+
				"deposited before the start block)", genesis))
	}
	keys := 0
	gwei := uint64(0)
	for key, why := range books.retired() {
		if events := c.Events[key]; why == retiredForeign && len(events) > 0 {
			keys++
			for _, e := range events {
				gwei += e.AmountGwei
			}
		}
	}
	if keys > 0 {
		notes = append(notes,
			fmt.Sprintf("keys retired because of third-party deposits: %d, %d gwei in total", keys, gwei))
	}
	return notes
}

type header struct {
	Number hexutil.Uint64 `json:"number"`
	Hash   common.Hash    `json:"hash"`
}

// endpoint is an execution client.
type endpoint struct {
	rpc      *jsonrpc.Client
	host     string // host is used in errors instead of the URL, which may contain a secret.
	contract common.Address
	start    uint64
	pause    time.Duration
	retrying func(error)
	// reached is set once the client has responded. Before that, a failure probably means that the
	// URL is wrong.
	reached bool
}

func newEndpoint(cfg Config) (*endpoint, error) {
	headers, err := outside.OpenHeaders("--execution-rpc-headers-file", cfg.HeadersFile,
		[]string{cfg.ExecutionRPC}, nil)
	if err != nil {
		return nil, err
	}
	services := outside.Services{Headers: headers, FirstPause: cfg.Pause}
	s, err := services.At(cfg.ExecutionRPC)
	if err != nil {
		return nil, fmt.Errorf("%w needs an http or https URL: %w", ErrChain, err)
	}
	c := &jsonrpc.Client{Service: s, Timeout: requestTimeout, MaxResponse: maxResponse}
	return &endpoint{
		rpc:      c,
		host:     s.Host,
		contract: cfg.Contract,
		start:    cfg.StartBlock,
		pause:    cfg.Pause,
		retrying: cfg.Retrying,
	}, nil
}

// callOnce sends a batch, in which each call must succeed.
func (e *endpoint) callOnce(ctx context.Context, calls ...rpc.BatchElem) error {
	err := e.rpc.Batch(ctx, calls)
	if err == nil || errors.As(err, new(*outside.Refusal)) {
		e.reached = true
	}
	if err != nil {
		return fmt.Errorf("%w at %s: %w", ErrChain, e.host, err)
	}
	for _, c := range calls {
		if c.Error != nil {
			return fmt.Errorf("%w at %s: %s: %w", ErrChain, e.host, c.Method, c.Error)
		}
	}
	return nil
}

func getBlock(number any, result **header) rpc.BatchElem {
	if n, ok := number.(uint64); ok {
		number = hexutil.Uint64(n)
	}
	return rpc.BatchElem{Method: "eth_getBlockByNumber", Args: []any{number, false}, Result: result}
}

// depositCount returns the contract's number of deposits after a block.
func (e *endpoint) depositCount(ctx context.Context, block uint64) (uint64, error) {
	var output hexutil.Bytes
	err := e.call(ctx, rpc.BatchElem{
		Method: "eth_call", Result: &output,
		Args: []any{map[string]any{"to": e.contract, "input": countInput}, hexutil.Uint64(block)},
	})
	if err != nil {
		return 0, err
	}
	// The ABI encodes the result as an offset, a length, and the count as 8 bytes in little endian.
	if len(output) != 96 || new(big.Int).SetBytes(output[32:64]).Cmp(big.NewInt(8)) != 0 {
		return 0, fmt.Errorf("%w at %s: %w at %s in block %d", ErrChain, e.host, errNoContract, e.contract, block)
	}
	return binary.LittleEndian.Uint64(output[64:72]), nil
}

// parseEvent parses a DepositEvent (field order of EIP-6110).
func parseEvent(log *types.Log) (Event, error) {
	raw, err := types.DepositLogToRequest(log.Data)
	if err != nil {
		return Event{}, fmt.Errorf("invalid DepositEvent in transaction %s: %w", log.TxHash, err)
	}
	e := Event{BlockNumber: log.BlockNumber, BlockHash: log.BlockHash, TxHash: log.TxHash}
	copy(e.PublicKey[:], raw[0:48])
	copy(e.Credentials[:], raw[48:80])
	e.AmountGwei = binary.LittleEndian.Uint64(raw[80:88])
	copy(e.Signature[:], raw[88:184])
	e.Index = binary.LittleEndian.Uint64(raw[184:192])
	return e, nil
}
