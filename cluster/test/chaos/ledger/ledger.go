// Package ledger reads all blocks of a geth chain with the real deposit contract, and compares them
// with the state of the nodes.
package ledger

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"sync"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/ethereum/chain"
)

// Ledger contains all transactions of the funding account and all deposits. It is read from blocks
// and receipts, independently of the product's code.
type Ledger struct {
	account      common.Address
	head         uint64   // last block that was read
	firstBalance *big.Int // of the account before its first payment, in wei
	balance      *big.Int // of the account at the head block, in wei
	stake        *big.Int // balance of the deposit contract, in wei
	// latestNonce and pendingNonce are the account's next nonce without and with geth's pool.
	latestNonce, pendingNonce uint64
	payments                  []payment // of the account, in order
	// deposits and stake exclude the deposits of the other payer, the account that [Pay] uses. That
	// payer has deposited othersGwei, and payerBusy means that it has more in geth's pool.
	deposits   []depositEvent
	othersGwei uint64
	payerBusy  bool
	othersKeys []string          // keys for which the other payer has deposited
	owners     map[string]string // credentials of the first valid deposit, by public key
}

// payment is a transaction of the account.
type payment struct {
	hash              common.Hash
	nonce             uint64
	toDepositContract bool // it calls the deposit contract
	to                common.Address
	input             []byte
	wei               *big.Int
	feeWei            *big.Int
	failed            bool
}

// depositEvent is a DepositEvent log of the deposit contract.
type depositEvent struct {
	pubkey, credentials string // hex with 0x
	gwei                uint64
	tx                  common.Hash
}

// Reader reads each block once, because this chain has no reorgs.
type Reader struct {
	mu      sync.Mutex
	chain   *ethclient.Client
	account common.Address
	ledger  Ledger
}

// Open reads the ledger of an account that has paid nothing yet.
func Open(ctx context.Context, chain *ethclient.Client, account common.Address) (*Reader, error) {
	first, err := chain.BalanceAt(ctx, account, nil)
	if err != nil {
		return nil, fmt.Errorf("balance before the first deposit: %w", err)
	}
	return &Reader{
		chain:   chain,
		account: account,
		ledger:  Ledger{account: account, firstBalance: first, owners: map[string]string{}},
	}, nil
}

// Read reads all new blocks up to the head. It returns a copy of the ledger, which later calls do
// not change.
func (r *Reader) Read(ctx context.Context) (*Ledger, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	head, err := r.chain.BlockNumber(ctx)
	if err != nil {
		return nil, fmt.Errorf("head: %w", err)
	}
	l := &r.ledger
	for l.head < head {
		if err := r.readBlock(ctx, l.head+1); err != nil {
			return nil, fmt.Errorf("block %d: %w", l.head+1, err)
		}
		l.head++
	}
	at := new(big.Int).SetUint64(l.head)
	l.balance, err = r.chain.BalanceAt(ctx, r.account, at)
	if err != nil {
		return nil, fmt.Errorf("balance: %w", err)
	}
	l.stake, err = r.chain.BalanceAt(ctx, devchain.DepositContract(), at)
	if err != nil {
		return nil, fmt.Errorf("stake: %w", err)
	}
	l.latestNonce, err = r.chain.NonceAt(ctx, r.account, at)
	if err != nil {
		return nil, fmt.Errorf("nonce: %w", err)
	}
	l.pendingNonce, err = r.chain.PendingNonceAt(ctx, r.account)
	if err != nil {
		return nil, fmt.Errorf("pending nonce: %w", err)
	}
	mined, minedErr := r.chain.NonceAt(ctx, payerAddress(), at)
	sent, err := r.chain.PendingNonceAt(ctx, payerAddress())
	err = cmp.Or(minedErr, err)
	if err != nil {
		return nil, fmt.Errorf("nonce of the other payer: %w", err)
	}
	l.stake.Sub(l.stake, chain.GweiToWei(l.othersGwei))
	copied := *l
	copied.owners = maps.Clone(l.owners)
	copied.payerBusy = sent > mined
	copied.othersKeys = slices.Clone(l.othersKeys)
	copied.payments = slices.Clone(l.payments)
	copied.deposits = slices.Clone(l.deposits)
	return &copied, nil
}

func (r *Reader) readBlock(ctx context.Context, number uint64) error {
	block, err := r.chain.BlockByNumber(ctx, new(big.Int).SetUint64(number))
	if err != nil {
		return err
	}
	receipts, err := r.chain.BlockReceipts(ctx, rpc.BlockNumberOrHashWithHash(block.Hash(), true))
	if err != nil {
		return err
	}
	if len(receipts) != len(block.Transactions()) {
		return fmt.Errorf("%d transactions and %d receipts", len(block.Transactions()), len(receipts))
	}
	for i, tx := range block.Transactions() {
		if err := r.add(tx, receipts[i]); err != nil {
			return fmt.Errorf("transaction %s: %w", tx.Hash(), err)
		}
	}
	return nil
}

func (r *Reader) add(tx *types.Transaction, receipt *types.Receipt) error {
	from, err := types.Sender(types.LatestSignerForChainID(new(big.Int).SetUint64(devchain.DefaultChainID)), tx)
	if err != nil {
		return err
	}
	if from == r.account {
		fee := new(big.Int).SetUint64(receipt.GasUsed)
		to := cmp.Or(tx.To(), &common.Address{})
		r.ledger.payments = append(r.ledger.payments, payment{
			hash:              tx.Hash(),
			nonce:             tx.Nonce(),
			toDepositContract: *to == devchain.DepositContract(),
			to:                *to,
			input:             tx.Data(),
			wei:               tx.Value(),
			feeWei:            fee.Mul(fee, receipt.EffectiveGasPrice),
			failed:            receipt.Status != types.ReceiptStatusSuccessful,
		})
	}
	for _, log := range receipt.Logs {
		if log.Address != devchain.DepositContract() {
			continue
		}
		event, err := types.DepositLogToRequest(log.Data)
		if err != nil {
			return err
		}
		var gwei uint64
		for i := range 8 { // little endian
			gwei |= uint64(event[80+i]) << (8 * i)
		}
		r.ledger.noteOwner(event, gwei)
		if from == payerAddress() {
			r.ledger.othersGwei += gwei
			r.ledger.othersKeys = append(r.ledger.othersKeys, hexutil.Encode(event[:48]))
			continue
		}
		r.ledger.deposits = append(r.ledger.deposits, depositEvent{
			pubkey:      hexutil.Encode(event[:48]),
			credentials: hexutil.Encode(event[48:80]),
			gwei:        gwei,
			tx:          tx.Hash(),
		})
	}
	return nil
}
