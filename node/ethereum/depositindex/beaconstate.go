package depositindex

import (
	"context"
	"maps"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// Beacon reads the finalized state of a beacon node. Its errors are of type [*waiting.Reason],
// which tells operators why deposits are delayed. They wrap errors.ErrUnsupported if the state does
// not have all deposits.
type Beacon interface {
	// FinalBlock returns the execution block of the finalized state. number is 0 if only the hash
	// is known.
	FinalBlock(ctx context.Context) (number uint64, hash [32]byte, err error)
	// Pending calls the function once for every deposit in the state's queue.
	Pending(ctx context.Context, each func(validator.DepositData)) error
	// Validators returns an entry for each of the keys that has a validator.
	Validators(ctx context.Context, keys []validator.PublicKey) ([]validator.DepositData, error)
}

// maxAnswers limits the number of entries in beaconState.answers.
const maxAnswers = 200_000

// beaconState is what the beacon node knows about the deposits up to a block. The data is read in
// this order: the block, the deposit queue, the validators. A deposit only ever moves from the
// queue to the validators. So this order misses no deposit, even if the finalized state advances
// between the reads.
type beaconState struct {
	block *chain.Block
	// newest is the highest block that can have been finalized when the deposit queue was read.
	newest uint64
	// pending has the queued deposits of each key, oldest first. Their signatures may be invalid.
	pending map[validator.PublicKey][]validator.DepositData
	answers map[validator.PublicKey]validatorLookup // answers caches the lookups of validators.
}

// validatorLookup is the result of looking up a key's validator.
type validatorLookup struct {
	block     uint64                 // block is the finalized block at the time of the lookup.
	validator *validator.DepositData // validator is nil if the key had none.
}

// firstDeposit returns the key's validator as a deposit. If the key has no validator, it returns
// the first queued deposit for which accept returns true, or nil. The key must have been looked up.
func (s *beaconState) firstDeposit(key validator.PublicKey, accept func(validator.DepositData) bool) *Event {
	a := s.answers[key]
	d := a.validator
	if d == nil {
		i := slices.IndexFunc(s.pending[key], accept)
		if i < 0 {
			return nil
		}
		d = &s.pending[key][i]
	}
	return &Event{Place: Place{BlockNumber: a.block}, Key: key, Credentials: d.Credentials, AmountGwei: d.AmountGwei}
}

// readBeaconState reads the deposit queue from a finalized state whose block number is at least
// minBlock.
func (x *Index) readBeaconState(ctx context.Context, c *chain.Client, minBlock uint64) (*beaconState, error) {
	block, err := x.beaconBlock(ctx, c, minBlock)
	if err != nil {
		return nil, err
	}
	s := &beaconState{
		block:   block,
		pending: make(map[validator.PublicKey][]validator.DepositData),
		answers: make(map[validator.PublicKey]validatorLookup),
	}
	err = x.cfg.Beacon.Pending(ctx, func(d validator.DepositData) {
		s.pending[d.PublicKey] = append(s.pending[d.PublicKey], d)
	})
	if err != nil {
		return nil, err
	}
	block, err = x.beaconBlock(ctx, c, uint64(block.Number))
	if err != nil {
		return nil, err
	}
	s.newest = uint64(block.Number)
	return s, nil
}

// beaconBlock returns the execution block of the finalized state. It fails unless that block is in
// the execution client's chain and its number is at least minBlock.
func (x *Index) beaconBlock(ctx context.Context, c *chain.Client, minBlock uint64) (*chain.Block, error) {
	number, hash, err := x.cfg.Beacon.FinalBlock(ctx)
	if err != nil {
		return nil, err
	}
	var byHash, block *chain.Block
	if number == 0 {
		getBlock := rpc.BatchElem{
			Method: "eth_getBlockByHash", Args: []any{common.Hash(hash), false}, Result: &byHash,
		}
		if err := c.All(ctx, getBlock); err != nil {
			return nil, err
		}
	}
	if byHash != nil {
		number = uint64(byHash.Number)
	}
	if err := c.AllButPruned(ctx, chain.GetBlock(number, &block)); err != nil {
		return nil, err
	}
	if block == nil || block.Hash != hash {
		return nil, waiting.For(waiting.BeaconDisagrees,
			"the chain of execution client %s does not contain block %s, which the beacon node has finalized: "+
				"wait until both have synced, or correct --execution-rpc or --beacon-api",
			c.URL, common.Hash(hash))
	}
	if number < minBlock {
		return nil, waiting.For(waiting.BeaconSyncing,
			"the beacon node has finalized block %d: existing deposits are known when it has finalized block %d",
			number, minBlock)
	}
	return block, nil
}

// Earlier looks up the keys' deposits in the finalized beacon state. It covers the blocks up to
// [Index.Anchor], and [Index.Seen] covers the later ones. Without an anchor, it returns the same as
// [Index.AtGenesis].
//
// The returned deposits are final. The beacon state does not say which transaction made a deposit,
// so each Place has no hashes, and its block number is only an upper bound.
func (x *Index) Earlier(
	ctx context.Context, c *chain.Client, keys ...validator.PublicKey,
) (map[validator.PublicKey]*Event, error) {
	if x.Anchor() == 0 {
		return x.AtGenesis(ctx, keys...)
	}
	return x.earlierOrAtGenesis(ctx, c, keys, func(validator.DepositData) bool { return true })
}

// EarlierValid returns, for each key, the deposit in the beacon state that decides who owns its
// validator. Unlike [Index.Earlier], it skips queued deposits with an invalid signature, which the
// beacon chain will discard. Without an anchor its result is empty, because the indexed events then
// take precedence.
func (x *Index) EarlierValid(
	ctx context.Context, c *chain.Client, keys ...validator.PublicKey,
) (map[validator.PublicKey]*Event, error) {
	return x.earlierOrAtGenesis(ctx, c, keys, func(d validator.DepositData) bool {
		return d.Signed(x.cfg.Network.ForkVersion)
	})
}

// earlierOrAtGenesis looks up the deposits up to the anchor. In the results, it gives genesis
// validators the block number 0.
func (x *Index) earlierOrAtGenesis(
	ctx context.Context, c *chain.Client, keys []validator.PublicKey, accept func(validator.DepositData) bool,
) (map[validator.PublicKey]*Event, error) {
	found, err := x.depositsBeforeAnchor(ctx, c, keys, accept)
	if err != nil {
		return nil, err
	}
	genesis, err := x.AtGenesis(ctx, slices.Collect(maps.Keys(found))...)
	if err != nil {
		return nil, err
	}
	maps.Copy(found, genesis)
	return found, nil
}

func (x *Index) depositsBeforeAnchor(
	ctx context.Context, c *chain.Client, keys []validator.PublicKey, accept func(validator.DepositData) bool,
) (map[validator.PublicKey]*Event, error) {
	found := make(map[validator.PublicKey]*Event)
	if len(keys) == 0 || x.Anchor() == 0 {
		return found, nil
	}
	x.beaconMu.Lock()
	defer x.beaconMu.Unlock()
	if anchor := x.Anchor(); x.beacon == nil || uint64(x.beacon.block.Number) < anchor {
		state, err := x.readBeaconState(ctx, c, anchor)
		if err != nil {
			return nil, err
		}
		x.beacon = state
	}
	if err := x.askValidators(ctx, c, keys); err != nil {
		return nil, err
	}
	for _, key := range keys {
		if event := x.beacon.firstDeposit(key, accept); event != nil {
			found[key] = event
		}
	}
	return found, nil
}

// CheckBeacon returns an error if Earlier depends on a beacon node and that node is unusable.
// Earlier itself does not notice the failure when it answers from its cache.
func (x *Index) CheckBeacon(ctx context.Context, c *chain.Client) error {
	x.beaconMu.Lock()
	defer x.beaconMu.Unlock()
	if x.Anchor() == 0 || x.beacon == nil {
		return nil
	}
	_, err := x.beaconBlock(ctx, c, x.beacon.newest)
	return err
}

// askValidators asks the beacon node about the keys that are not cached yet, and caches the
// results. Even the result "no deposit" need not expire, because any later deposit appears as an
// event in the index.
func (x *Index) askValidators(ctx context.Context, c *chain.Client, keys []validator.PublicKey) error {
	s := x.beacon
	if len(s.answers) > maxAnswers {
		clear(s.answers)
	}
	keys = slices.DeleteFunc(slices.Clone(keys), func(key validator.PublicKey) bool {
		_, answered := s.answers[key]
		return answered
	})
	if len(keys) == 0 {
		return nil
	}
	block, err := x.beaconBlock(ctx, c, s.newest)
	if err != nil {
		return err
	}
	validators, err := x.cfg.Beacon.Validators(ctx, keys)
	if err != nil {
		return err
	}
	for _, key := range keys {
		s.answers[key] = validatorLookup{block: uint64(block.Number)}
	}
	for _, v := range validators {
		s.answers[v.PublicKey] = validatorLookup{block: uint64(block.Number), validator: &v}
	}
	return nil
}
