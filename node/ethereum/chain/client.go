// Package chain reads blocks, receipts, nonces and the deposit contract from execution clients
// over JSON-RPC. [Clients] selects one of several and fails over to another.
//
// The deposit controller uses the same client for a whole iteration of its loop, because receipts,
// nonces and events from different clients may be inconsistent. Before a block counts as final or a
// deposit as lost, the other clients are asked too.
package chain

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/outside/jsonrpc"
)

const (
	// maxResponse is the size limit of a response in bytes, enough for about 20,000 DepositEvents.
	// If a response exceeds it, the deposit index requests fewer blocks.
	maxResponse = 32 << 20
	// batchTimeout is the timeout of one HTTP request.
	batchTimeout = 15 * time.Second
)

// Client is a connection to one execution client. The user, path and query of its address can hold
// credentials, so messages use only the fields URL and Host.
type Client struct {
	rpc  *jsonrpc.Client
	URL  string // URL has only the scheme and the host, and is used in errors.
	Host string // Host is used in logs and metrics.
}

// NewClient returns a client for the address, without connecting. services may be nil.
func NewClient(services *outside.Services, address string) (*Client, error) {
	s, err := services.At(address)
	if err != nil {
		return nil, waiting.For(waiting.ChainUnreachable, "invalid --execution-rpc: %v", err)
	}
	return &Client{
		rpc:  &jsonrpc.Client{Service: s, Timeout: batchTimeout, MaxResponse: maxResponse},
		URL:  s.Name,
		Host: s.Host,
	}, nil
}

// Batch sends JSON-RPC calls in batches, and stores each result or error in its element of calls.
// Batch itself fails only if an HTTP request fails or leaves a call unanswered. Its error is then a
// [waiting.Reason].
func (c *Client) Batch(ctx context.Context, calls []rpc.BatchElem) error {
	if err := c.rpc.Batch(ctx, calls); err != nil {
		return waiting.For(waiting.ChainUnreachable, "request to execution client %s failed: %s",
			c.URL, withAdvice(err))
	}
	return nil
}

func withAdvice(err error) string { return err.Error() + ": " + outside.Advice(err, "--execution-rpc") }

// All makes the calls and fails unless all of them succeed.
func (c *Client) All(ctx context.Context, calls ...rpc.BatchElem) error {
	if err := c.Batch(ctx, calls); err != nil {
		return err
	}
	for _, call := range calls {
		if call.Error != nil {
			return c.callFailed(call)
		}
	}
	return nil
}

func (c *Client) callFailed(call rpc.BatchElem) *waiting.Reason {
	return waiting.For(waiting.ChainUnreachable, "execution client %s answered %s with an error: %v",
		c.URL, call.Method, call.Error)
}

// Block has the fields of a block header that are needed here. The hash is taken from the client's
// response. Computing it would require all header fields, including those that future forks add.
type Block struct {
	Number  hexutil.Uint64 `json:"number"`
	Hash    common.Hash    `json:"hash"`
	Parent  common.Hash    `json:"parentHash"`
	Time    hexutil.Uint64 `json:"timestamp"`
	BaseFee *hexutil.Big   `json:"baseFeePerGas"`
}

// Receipt has the fields of a transaction receipt that are needed here.
type Receipt struct {
	Status      hexutil.Uint64 `json:"status"`
	TxHash      common.Hash    `json:"transactionHash"`
	BlockNumber hexutil.Uint64 `json:"blockNumber"`
	BlockHash   common.Hash    `json:"blockHash"`
	Logs        Logs           `json:"logs"`
}

// Logs are the logs in a response. Decoding fails if a log is null, so that callers never
// dereference a nil pointer.
type Logs []*types.Log

var errNullLog = errors.New("log is null")

// UnmarshalJSON implements json.Unmarshaler.
func (l *Logs) UnmarshalJSON(text []byte) error {
	var list []*types.Log
	if err := json.Unmarshal(text, &list); err != nil {
		return err
	}
	if slices.Contains(list, nil) {
		return errNullLog
	}
	*l = list
	return nil
}

// GetBlock builds the call that reads a block by number or tag. *result stays nil if there is no
// such block.
func GetBlock(number any, result **Block) rpc.BatchElem {
	if n, ok := number.(uint64); ok {
		number = hexutil.Uint64(n)
	}
	return rpc.BatchElem{Method: "eth_getBlockByNumber", Args: []any{number, false}, Result: result}
}

// GetReceipt builds the call that reads a transaction's receipt. *result stays nil if there is no
// receipt.
func GetReceipt(tx common.Hash, result **Receipt) rpc.BatchElem {
	return rpc.BatchElem{Method: "eth_getTransactionReceipt", Args: []any{tx}, Result: result}
}

// GetNonce builds the call that reads how many transactions an account had sent as of a block. The
// argument at is the block's number or tag.
func GetNonce(account common.Address, at any, result *hexutil.Uint64) rpc.BatchElem {
	if n, ok := at.(uint64); ok {
		at = hexutil.Uint64(n)
	}
	return rpc.BatchElem{Method: "eth_getTransactionCount", Args: []any{account, at}, Result: result}
}

// SendTransaction builds the call that submits a signed transaction.
func SendTransaction(raw []byte) rpc.BatchElem {
	return rpc.BatchElem{Method: "eth_sendRawTransaction", Args: []any{hexutil.Bytes(raw)}, Result: new(common.Hash)}
}
