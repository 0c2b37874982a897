package deposits

import (
	"context"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// This file handles genesis validators. They exist from the chain's start and have no DepositEvent,
// so only the beacon state shows that their keys need no deposit.

// genesisSearch is the progress of searchGenesis. It outlasts a leadership session, because
// deriving the keys takes seconds.
type genesisSearch struct {
	// restore is the ID of the state's last restore. The search starts again after another restore,
	// which may have removed the keys that were found.
	restore        string
	next           uint64 // next is the first key index that was not searched yet.
	afterLastFound uint64 // afterLastFound is the highest index with a genesis validator, plus 1.
	done           bool
}

// watchGenesis finds the stakes that are in the genesis state. A chain may produce no blocks until
// its genesis validators sign. So this step needs only a beacon node, and also runs if there is no
// execution client or the other steps have to wait.
func (it *depositIteration) watchGenesis(ctx context.Context) error {
	if !it.index.SeesGenesis() || it.index.Anchor() > 0 {
		return nil
	}
	if err := it.observeGenesisOffers(ctx, awaitedKeys(it.session.View())); err != nil {
		return err
	}
	if err := it.observeGenesisImports(ctx); err != nil {
		return err
	}
	return it.searchGenesis(ctx)
}

// observeGenesisOffers records the stakes of the offered keys (keys that an external party pays
// for) that are in the genesis state. These stakes have the block number 0, so they count as older
// than any search for existing deposits, and the keys go into quarantine.
func (it *depositIteration) observeGenesisOffers(ctx context.Context, list []*fsmpb.FoundKey) error {
	found, err := it.genesisValidators(ctx, list, it.stakeInBeaconState)
	if err != nil {
		return err
	}
	for chunk := range slices.Chunk(found, importChunk) {
		if err := it.observeOffers(ctx, &fsmpb.ObserveOffers{Found: chunk}); err != nil {
			return err
		}
	}
	return nil
}

// observeGenesisImports records that the imported keys in the genesis state have a stake, so that
// they no longer wait for a deposit.
func (it *depositIteration) observeGenesisImports(ctx context.Context) error {
	view := it.session.View()
	var list []*fsmpb.FoundKey
	for _, check := range []fsmpb.DepositCheck{
		fsmpb.DepositCheck_DEPOSIT_CHECK_PENDING, fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING,
		fsmpb.DepositCheck_DEPOSIT_CHECK_WAIVED,
	} {
		for k := range view.KeysWithDepositCheck(check) {
			list = append(list, &fsmpb.FoundKey{Pubkey: k.GetPubkey()})
		}
	}
	found, err := it.genesisValidators(ctx, list, stakeOf)
	if err != nil {
		return err
	}
	for chunk := range slices.Chunk(found, importChunk) {
		c := &fsmpb.ObserveImports{}
		for _, f := range chunk {
			c.Deposited = append(c.Deposited, f.GetPubkey())
		}
		if _, err := it.session.Propose(ctx, fsmpb.NewCommand(c)); err != nil {
			return fmt.Errorf("record %d imported keys as genesis validators: %w", len(chunk), err)
		}
	}
	return nil
}

// searchGenesis adopts (takes over without paying) the seed's genesis validators while searchSeed
// cannot run. It does not replace searchSeed, which also reads the DepositEvents. New deposits
// still wait for searchSeed.
func (it *depositIteration) searchGenesis(ctx context.Context) error {
	view := it.session.View()
	if restore := view.Meta().GetRestore().GetId(); restore != it.genesis.restore {
		it.genesis = genesisSearch{restore: restore}
	}
	isUseful := !it.genesis.done && !it.indexed && !it.isSeedSearched(view, nil)
	isPossible := view.Secret(fsm.SecretSeed) != nil && !view.RestoreOpen()
	if !isUseful || !isPossible {
		return nil
	}
	seed, err := it.seed(ctx)
	if err != nil {
		return err
	}
	defer seed.Zero()
	for n := 0; n < searchPerIteration/searchChunk && !it.genesis.done; n++ {
		if err := it.searchGenesisNext(ctx, seed); err != nil {
			return err
		}
	}
	return nil
}

func (it *depositIteration) searchGenesisNext(ctx context.Context, seed *validator.Seed) error {
	s := &it.genesis
	plan := slices.Concat(searchPlan(nil, nil, s.afterLastFound, true), startIndexRanges(it.cfg.StartIndexes))
	indexes := nextIndexes(plan, s.next, searchChunk)
	if len(indexes) == 0 {
		s.done = true
		it.log.Info("searched for genesis validators", "indexes", s.next)
		return nil
	}
	pubkeys, err := it.cfg.searchedKeys(ctx, seed, indexes)
	if err != nil {
		return err
	}
	list := make([]*fsmpb.FoundKey, len(indexes))
	for i, index := range indexes {
		list[i] = &fsmpb.FoundKey{Pubkey: pubkeys[i], Index: index}
	}
	found, err := it.genesisValidators(ctx, list, stakeOf)
	if err != nil {
		return err
	}
	if len(found) == 0 {
		s.next = indexes[len(indexes)-1] + 1
		return nil
	}
	// Do not skip ahead after finding a key: the next call must first search the indexes right
	// after that key, which the plan has left out so far.
	next := firstMissingIndex(indexes, found[0].GetIndex())
	found = slices.DeleteFunc(found, func(f *fsmpb.FoundKey) bool { return f.GetIndex() >= next })
	if err := it.adoptMore(ctx, withoutAdopted(it.session.View(), found)); err != nil {
		return err
	}
	s.afterLastFound = found[len(found)-1].GetIndex() + 1
	s.next = next
	return nil
}

// firstMissingIndex returns the lowest index, starting at from, that is not in the sorted list.
func firstMissingIndex(indexes []uint64, from uint64) uint64 {
	for _, index := range indexes {
		if index == from {
			from++
		}
	}
	return from
}

// withoutAdopted omits the keys that were adopted before, so that a new leader neither proposes nor
// logs them again.
func withoutAdopted(view *fsm.View, found []*fsmpb.FoundKey) []*fsmpb.FoundKey {
	return slices.DeleteFunc(slices.Clone(found), func(f *fsmpb.FoundKey) bool {
		return view.Key(f.GetPubkey()).GetAdopted() != nil
	})
}

// genesisValidators returns the keys in list that are genesis validators, in the same order
// and with their stakes.
func (it *depositIteration) genesisValidators(
	ctx context.Context, list []*fsmpb.FoundKey, toStake func(depositindex.Event) *fsmpb.Stake,
) (found []*fsmpb.FoundKey, err error) {
	keys := keysOfFound(list)
	stakes, err := it.index.AtGenesis(ctx, keys...)
	if err != nil {
		return nil, err
	}
	for i, f := range list {
		if e := stakes[keys[i]]; e != nil {
			found = append(found, &fsmpb.FoundKey{Pubkey: f.GetPubkey(), Index: f.GetIndex(), Stake: toStake(*e)})
		}
	}
	return found, nil
}

func keysOfFound(list []*fsmpb.FoundKey) []validator.PublicKey {
	keys := make([]validator.PublicKey, len(list))
	for i, f := range list {
		keys[i] = validator.PublicKey(f.GetPubkey())
	}
	return keys
}
