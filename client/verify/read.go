package verify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// batchCalls is the maximum number of calls in one request.
const batchCalls = 100

var errEventsMissing = errors.New("hides DepositEvents")

// span is the result of reading the chain up to a block.
type span struct {
	from   uint64                          // from is the first block that was not read.
	next   uint64                          // next is the expected index of the next DepositEvent.
	events map[validator.PublicKey][]Event // events has only the events of the cluster's keys.
	// skipped is nonzero if the reader had to skip blocks that the execution client has pruned. It
	// is the block at which reading resumed. If the next event has the expected index, the skipped
	// blocks had no deposits, and skipped is reset to 0.
	skipped uint64
}

// chainReader reads a chain for repeated comparisons. It reads finalized blocks only once.
type chainReader struct {
	*endpoint

	keys     map[validator.PublicKey]bool
	accounts []common.Address
	progress func(done, total uint64) // progress receives numbers of blocks.
	// final covers the finalized blocks. It is nil before the first read.
	final    *span
	unproven string
	step     blockRange
}

func (r *chainReader) read(ctx context.Context) (*Chain, error) {
	c, final, err := r.identify(ctx)
	if err != nil {
		return nil, err
	}
	if r.final == nil {
		r.final, err = r.begin(ctx)
		if err != nil {
			return nil, err
		}
	}
	if err := r.extend(ctx, r.final, final, c.Head); err != nil {
		return nil, err
	}
	// Fetch the head again, because reading the finalized blocks can take hours. The calls below
	// query the state at the head, and execution clients keep the state of recent blocks only.
	c, _, err = r.identify(ctx)
	if err != nil {
		return nil, err
	}
	tip := &span{
		from:    r.final.from,
		skipped: r.final.skipped,
		next:    r.final.next,
		events:  make(map[validator.PublicKey][]Event, len(r.final.events)),
	}
	for key, events := range r.final.events {
		tip.events[key] = slices.Clone(events)
	}
	if err := r.extend(ctx, tip, c.Head, c.Head); err != nil {
		return nil, err
	}
	counted, err := r.depositCount(ctx, c.Head)
	if err != nil {
		return nil, err
	}
	if counted != tip.next {
		return nil, r.missingEventsError(
			tip,
			fmt.Sprintf(
				"the contract has %d deposits at block %d, but %d events were returned",
				counted,
				c.Head,
				tip.next,
			),
		)
	}
	c.Events = tip.events
	c.Unproven = r.unproven
	return c, r.readDetails(ctx, c)
}

// identify reads the chain's ID, genesis block and head. It also returns the number of the newest
// finalized block, or 0 if there is none.
func (r *chainReader) identify(ctx context.Context) (c *Chain, final uint64, err error) {
	var id hexutil.Uint64
	var genesis, head, finalized *header
	err = r.call(ctx, rpc.BatchElem{Method: "eth_chainId", Result: &id},
		getBlock(uint64(0), &genesis), getBlock("latest", &head))
	if err != nil {
		return nil, 0, err
	}
	if genesis == nil || head == nil {
		return nil, 0, fmt.Errorf("%w at %s has no blocks", ErrChain, r.host)
	}
	if err := r.call(ctx, getBlock("finalized", &finalized)); err == nil && finalized != nil {
		final = uint64(finalized.Number)
	}
	return &Chain{
		ID: uint64(id), Genesis: genesis.Hash, Head: uint64(head.Number),
		Transactions: make(map[common.Hash]Transaction), Nonces: make(map[common.Address]uint64),
	}, final, nil
}

// begin returns an empty span that starts at block r.start. It asks the deposit contract how many
// deposits were made before that block. Deposits are numbered from 0, so the first DepositEvent in
// the span must have that count as its index.
func (r *chainReader) begin(ctx context.Context) (*span, error) {
	s := &span{from: r.start, events: make(map[validator.PublicKey][]Event)}
	if r.start == 0 {
		return s, nil
	}
	n, err := r.depositCount(ctx, r.start-1)
	if refused := rpc.Error(nil); errors.As(err, &refused) {
		r.unproven = fmt.Sprintf("unknown number of deposits before block %d, so earlier events may be missing: %v",
			r.start, refused)
		return s, nil
	}
	if errors.Is(err, errNoContract) {
		// The contract was deployed later, so there are no earlier deposits.
		return s, nil
	}
	s.next = n
	return s, err
}

// extend reads the DepositEvents of the blocks in the range [s.from, to] and adds them to s.
func (r *chainReader) extend(ctx context.Context, s *span, to, head uint64) error {
	for s.from <= to {
		logs, last, err := r.nextLogs(ctx, s.from, to)
		if err != nil && failureOf(err) == pruned {
			err = r.skipPruned(ctx, s, head)
			if err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		if err := r.add(s, logs); err != nil {
			return err
		}
		s.from = last + 1
		if r.progress != nil {
			r.progress(s.from-r.start, head+1-r.start)
		}
	}
	return nil
}

// add adds events to the span, and checks that their indexes have no gap. After an error the span
// is unchanged, so that the blocks can be read again.
func (r *chainReader) add(s *span, logs []*types.Log) error {
	next := s.next
	var ours []Event
	for _, log := range logs {
		event, err := parseEvent(log)
		if err != nil {
			return fmt.Errorf("%w at %s: %w", ErrChain, r.host, err)
		}
		if next == 0 && r.unproven != "" {
			next = event.Index
		}
		if event.Index != next {
			return r.missingEventsError(
				s,
				fmt.Sprintf("expected event index %d, but the next event, in block %d, has index %d",
					next, log.BlockNumber, event.Index),
			)
		}
		next++
		if r.keys[event.PublicKey] {
			ours = append(ours, event)
		}
	}
	for _, event := range ours {
		s.events[event.PublicKey] = append(s.events[event.PublicKey], event)
	}
	if len(logs) > 0 {
		s.next = next
		s.skipped = 0
	}
	return nil
}

// readDetails reads the transactions of the events, and the accounts' nonces.
func (r *chainReader) readDetails(ctx context.Context, c *Chain) error {
	for _, events := range c.Events {
		for _, event := range events {
			c.Transactions[event.TxHash] = Transaction{}
		}
	}
	for hashes := range slices.Chunk(slices.Collect(maps.Keys(c.Transactions)), batchCalls) {
		found := make([]*transaction, len(hashes))
		calls := make([]rpc.BatchElem, len(hashes))
		for i, hash := range hashes {
			calls[i] = rpc.BatchElem{Method: "eth_getTransactionByHash", Args: []any{hash}, Result: &found[i]}
		}
		if err := r.call(ctx, calls...); err != nil {
			return err
		}
		for i, tx := range found {
			if tx == nil {
				return fmt.Errorf("%w at %s lacks transaction %s, but has its DepositEvent: "+
					"it must index all transactions (geth: --history.transactions 0)",
					ErrChain, r.host, hashes[i])
			}
			c.Transactions[hashes[i]] = Transaction{
				From: tx.From, To: tx.To, Nonce: uint64(tx.Nonce), Value: tx.Value.ToInt(),
			}
		}
	}
	for _, account := range r.accounts {
		var n hexutil.Uint64
		getNonce := rpc.BatchElem{
			Method: "eth_getTransactionCount",
			Args:   []any{account, hexutil.Uint64(c.Head)},
			Result: &n,
		}
		if err := r.call(ctx, getNonce); err != nil {
			return err
		}
		c.Nonces[account] = uint64(n)
	}
	return nil
}

// transaction has the fields that are read from a transaction. They are not verified against the
// transaction's hash.
type transaction struct {
	From  common.Address  `json:"from"`
	To    *common.Address `json:"to"`
	Nonce hexutil.Uint64  `json:"nonce"`
	Value *hexutil.Big    `json:"value"`
}
