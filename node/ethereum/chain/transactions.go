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

const (
	// lookupTimeout limits the time that one execution client has for [Transactions].
	lookupTimeout = 5 * time.Second
	// maxExamined is how many transactions at the end of a block are examined in detail, by reading
	// the recipient's code and the receipt.
	maxExamined = 4
)

// Transaction says who sent a transaction to whom. All fields are zero if there is no such
// transaction.
type Transaction struct {
	From, To [20]byte
	// ToContract and Empty are exact for a block's last transactions. For its other transactions
	// they are estimates: a transaction with input data is assumed to call a contract, and every
	// transaction is assumed to have succeeded.
	ToContract bool
	// Empty is true if the transaction moved no ETH to its recipient: it had no value, or it
	// failed.
	Empty bool
	Input string
}

// Transactions returns the transactions of a block, from the first execution client that has the
// block.
func Transactions(
	ctx context.Context, services *outside.Services, urls []string, blockHash [32]byte,
) ([]Transaction, error) {
	var failures []error
	for _, url := range urls {
		client, err := NewClient(services, url)
		if err != nil {
			return nil, err
		}
		list, err := client.transactions(ctx, blockHash)
		if err == nil {
			return list, nil
		}
		failures = append(failures, err)
	}
	return nil, fmt.Errorf("no execution client serves block %s: %w", common.Hash(blockHash), errors.Join(failures...))
}

func (c *Client) transactions(ctx context.Context, hash common.Hash) ([]Transaction, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var block *struct {
		Transactions []struct {
			Hash  common.Hash     `json:"hash"`
			From  common.Address  `json:"from"`
			To    *common.Address `json:"to"`
			Value hexutil.Big     `json:"value"`
			Input hexutil.Bytes   `json:"input"`
		} `json:"transactions"`
	}
	getBlock := rpc.BatchElem{Method: "eth_getBlockByHash", Args: []any{hash, true}, Result: &block}
	if err := c.All(ctx, getBlock); err != nil {
		return nil, err
	}
	if block == nil || block.Transactions == nil {
		return nil, fmt.Errorf("execution client %s lacks the block", c.URL)
	}
	list := make([]Transaction, len(block.Transactions))
	for i, tx := range block.Transactions {
		list[i] = Transaction{
			From:       tx.From,
			ToContract: tx.To == nil || len(tx.Input) > 0,
			Empty:      tx.Value.ToInt().Sign() == 0,
		}
		list[i].Input = string(tx.Input)
		if tx.To == nil { // The transaction creates a contract.
			continue
		}
		list[i].To = *tx.To
		if i < len(list)-maxExamined {
			continue
		}
		if err := c.examine(ctx, tx.Hash, &list[i]); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// examine finds out whether a transaction went to a contract, and if so, whether the call succeeded
// and transferred its value.
func (c *Client) examine(ctx context.Context, hash common.Hash, tx *Transaction) error {
	var code hexutil.Bytes
	to := common.Address(tx.To)
	getCode := rpc.BatchElem{Method: "eth_getCode", Args: []any{to, "latest"}, Result: &code}
	if err := c.All(ctx, getCode); err != nil {
		return err
	}
	tx.ToContract = len(code) > 0
	if !tx.ToContract || tx.Empty {
		return nil
	}
	var receipt *struct {
		Status hexutil.Uint64 `json:"status"`
	}
	getReceipt := rpc.BatchElem{
		Method: "eth_getTransactionReceipt", Args: []any{hash}, Result: &receipt,
	}
	if err := c.All(ctx, getReceipt); err != nil {
		return err
	}
	if receipt == nil {
		return fmt.Errorf("execution client %s lacks the receipt of transaction %s", c.URL, hash)
	}
	tx.Empty = receipt.Status == 0
	return nil
}
