package deposits

import (
	"context"
	"fmt"
	"slices"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// These are the numbers of key indexes that are searched per command and per iteration.
const (
	searchChunk        = 128
	searchPerIteration = 4096
)

// isSeedSearched reports whether the search for existing deposits of the seed is complete for the
// configured chain, contract and start block. If genesis is not nil, the search must also have run
// on the chain with that genesis block.
func (c *Controller) isSeedSearched(view *fsm.View, genesis *chain.Block) bool {
	s := view.Meta().GetSeedSearch()
	cfg := c.cfg
	return s.GetDone() && s.GetChainId() == cfg.Network.ChainID &&
		common.BytesToAddress(s.GetContract()) == cfg.Network.DepositContract &&
		s.GetStartBlock() <= cfg.StartBlock &&
		(genesis == nil || common.BytesToHash(s.GetGenesisHash()) == genesis.Hash)
}

// searchSeed searches for existing deposits of the seed's keys before any key is used. The seed may
// have been used before, and validators may be running with its keys. Keys with a deposit are
// adopted: the cluster takes them over without depositing again. The search needs a complete index.
// It is repeated if the operator sets an earlier start block.
func (it *depositIteration) searchSeed(ctx context.Context) error {
	view := it.session.View()
	if it.isSeedSearched(view, it.chain.Genesis) || view.Secret(fsm.SecretSeed) == nil {
		return nil
	}
	if it.noncesUncertain() {
		return nil // The search must wait. recoverNonces reports why in the deposit status.
	}
	if !it.indexed {
		it.addReason(waiting.For(waiting.IndexingEvents,
			"indexing deposits, before the search for existing deposits of this seed: block %d of %d",
			it.index.Status().NextBlock, uint64(it.chain.Head.Number)))
		return nil
	}
	if w := it.checkEarlierDeposits(); w != nil {
		it.addReason(w)
		return nil
	}
	seed, err := it.seed(ctx)
	if err != nil {
		return it.addIfReason(err)
	}
	defer seed.Zero()
	holes := holesOf(view)
	for range searchPerIteration / searchChunk {
		more, err := it.searchNext(ctx, seed, holes)
		if err != nil {
			return err
		}
		if !more {
			return it.generate(ctx)
		}
	}
	it.addReason(waiting.For(waiting.SearchingSeed, "searching for existing deposits of this seed: key index %d",
		it.session.View().Meta().GetSeedSearch().GetNextIndex()))
	return nil
}

// searchNext searches the next chunk of key indexes from searchPlan, and reports whether the search
// should continue.
func (it *depositIteration) searchNext(
	ctx context.Context, seed *validator.Seed, holes []indexRange,
) (more bool, err error) {
	view := it.session.View()
	meta := view.Meta()
	wide, err := it.needsWideSearch(view)
	if err != nil {
		return false, err
	}
	s := it.searchProgress(meta.GetSeedSearch())
	c := &fsmpb.AdoptKeys{FirstIndex: s.GetNextIndex(), Search: s}
	indexes := nextIndexes(searchPlan(meta, holes, s.GetFound(), wide), s.GetNextIndex(), searchChunk)
	found, notFinal, err := it.findKeys(ctx, seed, indexes)
	if err != nil {
		return false, err
	}
	for i, f := range found {
		if len(c.GetFound()) > 0 && indexes[i] != s.GetNextIndex() {
			notFinal = nil
			// Do not skip ahead after finding a key: the next call must first search the indexes
			// right after that key.
			break
		}
		s.NextIndex = indexes[i] + 1
		if f != nil {
			c.Found = append(c.Found, f)
			s.Found = s.GetNextIndex()
		}
	}
	s.Done = notFinal == nil && len(nextIndexes(searchPlan(meta, holes, s.GetFound(), wide), s.GetNextIndex(), 1)) == 0
	if s.GetNextIndex() > c.GetFirstIndex() || s.GetDone() {
		if err := it.adopt(ctx, c); err != nil {
			return false, err
		}
	}
	if notFinal != nil {
		it.addReason(waiting.For(waiting.SearchingSeed,
			"the existing deposit for key index %d of the seed, in block %d, is not final yet: "+
				"no key is generated before the search is complete",
			indexes[notFinal.at], notFinal.block))
		return false, nil
	}
	return !s.GetDone(), nil
}

// findKeys returns one entry per index: the key if it has a final deposit, and nil if it has no
// deposit. The list ends before the first key whose deposit is not final.
func (it *depositIteration) findKeys(
	ctx context.Context, seed *validator.Seed, indexes []uint64,
) ([]*fsmpb.FoundKey, *pendingDeposit, error) {
	pubkeys, err := it.cfg.searchedKeys(ctx, seed, indexes)
	if err != nil {
		return nil, nil, err
	}
	stakes, notFinal, err := it.finalStakes(ctx, pubkeys)
	if err != nil {
		return nil, nil, err
	}
	if notFinal != nil {
		stakes = stakes[:notFinal.at]
	}
	found := make([]*fsmpb.FoundKey, len(stakes))
	for i, stake := range stakes {
		if stake != nil {
			found[i] = &fsmpb.FoundKey{Pubkey: pubkeys[i], Index: indexes[i], Stake: stake}
		}
	}
	return found, notFinal, nil
}

// searchProgress returns the progress of the search on this chain.
func (it *depositIteration) searchProgress(old *fsmpb.SeedSearch) *fsmpb.SeedSearch {
	cfg := it.cfg
	s := &fsmpb.SeedSearch{
		ChainId: cfg.Network.ChainID, GenesisHash: it.chain.Genesis.Hash[:], Contract: cfg.Network.DepositContract[:],
		BlockNumber: uint64(it.chain.Head.Number),
	}
	if before, known := it.index.Before(); !known || before > 0 {
		// The start block matters only if the index may lack earlier deposits.
		s.StartBlock = cfg.StartBlock
	}
	if fsm.SameSearch(s, old) && !old.GetDone() {
		s.NextIndex = old.GetNextIndex()
		s.Found = old.GetFound()
	}
	return s
}

// adopt records the progress of the search in the state, together with the keys that were found to
// have a deposit.
func (it *depositIteration) adopt(ctx context.Context, c *fsmpb.AdoptKeys) error {
	_, err := it.session.Propose(ctx, fsmpb.NewCommand(c))
	if err != nil {
		return fmt.Errorf("record the search for existing deposits from key index %d: %w", c.GetFirstIndex(), err)
	}
	it.logAdopted(c.GetFound())
	if c.GetSearch().GetDone() {
		it.log.Info("searched for existing deposits",
			"indexes", c.GetSearch().GetNextIndex(), "block", c.GetSearch().GetBlockNumber())
	}
	return nil
}

func (it *depositIteration) logAdopted(found []*fsmpb.FoundKey) {
	view := it.session.View()
	for _, f := range found {
		if view.Key(f.GetPubkey()).GetAdopted() == nil {
			continue // The state already had the key.
		}
		it.log.Warn("existing deposit found: key quarantined until confirm-stopped",
			"pubkey", fmt.Sprintf("0x%x", f.GetPubkey()), "index", f.GetIndex(), "block", f.GetStake().GetBlockNumber())
	}
}

// startIndexRanges returns the key indexes to search for existing deposits: a range of wideGap
// indexes from each start index that the operator has named (Config.StartIndexes).
func startIndexRanges(starts []uint64) []indexRange {
	var ranges []indexRange
	for _, start := range starts {
		ranges = append(ranges, indexRange{start, start + wideGap})
	}
	return ranges
}

// searchStartIndexes searches for existing deposits, starting at each key index in
// Config.StartIndexes. It does so once per process. New deposits do not wait for this search,
// because each key is checked before its deposit is signed.
func (it *depositIteration) searchStartIndexes(ctx context.Context) error {
	view := it.session.View()
	if len(it.startRanges) == 0 || !it.indexed || !it.isSeedSearched(view, it.chain.Genesis) {
		return nil
	}
	seed, err := it.seed(ctx)
	if err != nil {
		return it.addIfReason(err)
	}
	defer seed.Zero()
	for n := 0; n < searchPerIteration/searchChunk && len(it.startRanges) > 0; n++ {
		if err := it.searchStartIndexesNext(ctx, seed); err != nil {
			return it.addIfReason(err)
		}
	}
	return nil
}

func (it *depositIteration) searchStartIndexesNext(ctx context.Context, seed *validator.Seed) error {
	r := &it.startRanges[0]
	indexes := nextIndexes(it.startRanges[:1], 0, searchChunk)
	if len(indexes) == 0 {
		it.log.Info("searched for existing deposits from a start index", "to", r.to)
		it.startRanges = it.startRanges[1:]
		return nil
	}
	found, notFinal, err := it.findKeys(ctx, seed, indexes)
	if err != nil {
		return err
	}
	view := it.session.View()
	found = slices.DeleteFunc(found, func(f *fsmpb.FoundKey) bool {
		if f != nil {
			r.to = max(r.to, f.GetIndex()+1+wideGap)
		}
		return f == nil || view.Key(f.GetPubkey()) != nil
	})
	if err := it.adoptMore(ctx, found); err != nil {
		return err
	}
	if notFinal != nil {
		r.from = indexes[notFinal.at]
		return waiting.For(waiting.SearchingSeed,
			"the existing deposit for key index %d of the seed, in block %d, is not final yet; "+
				"deposits for other keys continue",
			r.from, notFinal.block)
	}
	r.from = indexes[len(indexes)-1] + 1
	return nil
}

// adoptMore records keys that have an existing deposit but that searchSeed did not find. The keys
// must be ordered by index.
func (it *depositIteration) adoptMore(ctx context.Context, found []*fsmpb.FoundKey) error {
	for chunk := range slices.Chunk(found, searchChunk) {
		_, err := it.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.AdoptMoreKeys{Found: chunk}))
		if err != nil {
			return fmt.Errorf("adopt keys from index %d: %w", chunk[0].GetIndex(), err)
		}
		it.logAdopted(chunk)
	}
	return nil
}
