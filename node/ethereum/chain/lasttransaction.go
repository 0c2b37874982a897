package chain

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/outside"
)

// lookupTimeout limits the time that one execution client has for [LastTransaction].
const lookupTimeout = 3 * time.Second

// Transaction says who sent a transaction to whom. All fields are zero if there is no such transaction.
type Transaction struct {
	From, To   [20]byte
	ToContract bool
}

// LastTransaction returns the last transaction of a block, from the first execution client that has the block.
func LastTransaction(ctx context.Context, services *outside.Services, urls []string, blockHash [32]byte) (Transaction, error) {
	var failures []error
	for _, url := range urls {
		client, err := NewClient(services, url)
		if err != nil {
			return Transaction{}, err
		}
		last, err := client.lastTransaction(ctx, blockHash)
		if err == nil {
			return last, nil
		}
		failures = append(failures, err)
	}
	return Transaction{}, fmt.Errorf("no execution client serves block %s: %w", common.Hash(blockHash), errors.Join(failures...))
}

func (c *Client) lastTransaction(ctx context.Context, block common.Hash) (Transaction, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var count *hexutil.Uint64
	if err := c.All(ctx, rpc.BatchElem{Method: "eth_getBlockTransactionCountByHash", Args: []any{block}, Result: &count}); err != nil {
		return Transaction{}, err
	}
	if count == nil {
		return Transaction{}, fmt.Errorf("execution client %s lacks the block", c.URL)
	}
	if *count == 0 {
		return Transaction{}, nil
	}
	var tx *struct {
		From common.Address  `json:"from"`
		To   *common.Address `json:"to"`
	}
	call := rpc.BatchElem{Method: "eth_getTransactionByBlockHashAndIndex", Args: []any{block, *count - 1}, Result: &tx}
	if err := c.All(ctx, call); err != nil {
		return Transaction{}, err
	}
	if tx == nil {
		return Transaction{}, fmt.Errorf("execution client %s lacks the block's transactions", c.URL)
	}
	if tx.To == nil { // The transaction creates a contract.
		return Transaction{From: tx.From, ToContract: true}, nil
	}
	var code hexutil.Bytes
	if err := c.All(ctx, rpc.BatchElem{Method: "eth_getCode", Args: []any{tx.To, "latest"}, Result: &code}); err != nil {
		return Transaction{}, err
	}
	return Transaction{From: tx.From, To: *tx.To, ToContract: len(code) > 0}, nil
}
