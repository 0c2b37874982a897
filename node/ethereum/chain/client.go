// Package chain reads blocks, receipts, nonces and the deposit contract from execution clients
// over JSON-RPC. [Clients] selects one of several and fails over to another.
//
// The deposit controller uses the same client for a whole pass (one iteration of its loop), because receipts, nonces and
// events from different clients may be inconsistent. Before a block counts as final or a deposit as lost, the other clients
// are asked too.
package chain

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

const (
	// batchCalls is the maximum number of calls per HTTP request. Clients and providers limit that number; go-ethereum allows
	// 1,000.
	batchCalls = 100
	// batchTimeout is the timeout of one HTTP request.
	batchTimeout = 15 * time.Second
)

// Client is a connection to one execution client. The user, path and query of its address can hold credentials, so messages
// use only the fields URL and Host.
type Client struct {
	rpc  *rpc.Client
	URL  string // URL has only the scheme and the host, and is used in errors.
	Host string // Host is used in logs and metrics.
}

// Dial returns a client for the address. It does not connect; the connection is made with the first request.
func Dial(ctx context.Context, address string) (*Client, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, waiting.For(waiting.ChainUnreachable, "invalid URL of an execution client: correct --execution-rpc")
	}
	c, err := rpc.DialOptions(ctx, address, rpc.WithHTTPClient(&http.Client{Transport: boundedTransport{http.DefaultTransport, maxResponse}}))
	if err != nil {
		return nil, waiting.For(waiting.ChainUnreachable, "cannot use execution client %s://%s: %v: correct --execution-rpc",
			u.Scheme, u.Host, WithoutURL(err))
	}
	return &Client{rpc: c, URL: u.Scheme + "://" + u.Host, Host: u.Host}, nil
}

// Close closes idle connections.
func (c *Client) Close() { c.rpc.Close() }

// Batch sends JSON-RPC calls in batches, and stores each result or error in its element of calls. Batch itself fails only if
// an HTTP request fails or leaves a call unanswered. Its error is then a [waiting.Reason].
func (c *Client) Batch(ctx context.Context, calls []rpc.BatchElem) error {
	if err := c.batch(ctx, calls); err != nil {
		return waiting.For(waiting.ChainUnreachable,
			"request to execution client %s failed: %v: check that it is running and that --execution-rpc is correct", c.URL, err)
	}
	return nil
}

// batch sends the calls in HTTP requests of at most batchCalls calls each. Its error does not name the client.
func (c *Client) batch(ctx context.Context, calls []rpc.BatchElem) error {
	for chunk := range slices.Chunk(calls, batchCalls) {
		if err := c.request(ctx, chunk); err != nil {
			return err
		}
	}
	return nil
}

func (c *Client) request(ctx context.Context, calls []rpc.BatchElem) error {
	ctx, cancel := context.WithTimeout(ctx, batchTimeout)
	defer cancel()
	if err := c.rpc.BatchCallContext(ctx, calls); err != nil {
		return WithoutURL(err)
	}
	for _, call := range calls {
		if errors.Is(call.Error, rpc.ErrMissingBatchResponse) {
			return fmt.Errorf("%s: %w", call.Method, call.Error)
		}
	}
	return nil
}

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
	return waiting.For(waiting.ChainUnreachable, "execution client %s answered %s with an error: %v", c.URL, call.Method, call.Error)
}

// WithoutURL removes the URL, which can hold credentials, from an error of net/http.
func WithoutURL(err error) error {
	if u := new(url.Error); errors.As(err, &u) {
		return u.Err
	}
	if h := (rpc.HTTPError{}); errors.As(err, &h) {
		return fmt.Errorf("HTTP status %s", h.Status)
	}
	return err
}

// Block has the fields of a block header that are needed here. The hash is taken from the client's response. Computing it
// would require all header fields, including those that future forks add.
type Block struct {
	Number  hexutil.Uint64 `json:"number"`
	Hash    common.Hash    `json:"hash"`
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

// Logs are the logs in a response. Decoding fails if a log is null, so that callers never dereference a nil pointer.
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

// GetBlock builds the call that reads a block by number or tag. *result stays nil if there is no such block.
func GetBlock(number any, result **Block) rpc.BatchElem {
	if n, ok := number.(uint64); ok {
		number = hexutil.Uint64(n)
	}
	return rpc.BatchElem{Method: "eth_getBlockByNumber", Args: []any{number, false}, Result: result}
}

// GetReceipt builds the call that reads a transaction's receipt. *result stays nil if there is no receipt.
func GetReceipt(tx common.Hash, result **Receipt) rpc.BatchElem {
	return rpc.BatchElem{Method: "eth_getTransactionReceipt", Args: []any{tx}, Result: result}
}

// GetNonce builds the call that reads how many transactions an account had sent as of a block. The argument at is the block's
// number or tag.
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
