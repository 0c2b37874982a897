package deposits

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// offerGap is the gap limit of the search for offered keys, whose deposits an external party was
// asked to pay. The search stops after this many consecutive seed indexes without a deposit. The
// limit exceeds the size of one offer, so that the search gets past an offer that was never paid.
const offerGap = fsm.MaxOffer + 240

// watchOffers tracks the deposits for offered keys, which an external party pays instead of the
// funding account. If this step has to wait, the cluster's own deposits still continue.
func (it *depositIteration) watchOffers(ctx context.Context) error {
	view := it.session.View()
	if !it.indexed || !it.isSeedSearched(view, it.chain.Genesis) {
		return nil
	}
	if err := it.checkOffered(ctx, view); err != nil {
		return it.addIfReason(err)
	}
	return it.addIfReason(it.searchOffered(ctx, it.session.View()))
}

// checkOffered records the first valid deposit of each key that waits for an external payer. It
// repeats the lookup only when the final block or the number of such keys has changed.
func (it *depositIteration) checkOffered(ctx context.Context, view *fsm.View) error {
	awaited := awaitedKeys(view)
	cacheKey := [2]uint64{it.chain.Final, uint64(len(awaited))}
	if cacheKey == it.offersChecked {
		return nil
	}
	for chunk := range slices.Chunk(awaited, importChunk) {
		found, _, err := it.firstDeposits(ctx, chunk)
		if err == nil && len(found) > 0 {
			err = it.observeOffers(ctx, &fsmpb.ObserveOffers{Found: found})
		}
		if err != nil {
			return err
		}
	}
	it.offersChecked = cacheKey
	return nil
}

func awaitedKeys(view *fsm.View) (awaited []*fsmpb.FoundKey) {
	for k := range view.AwaitedKeys() {
		awaited = append(awaited, &fsmpb.FoundKey{Pubkey: k.GetPubkey(), Index: k.GetIndex()})
	}
	return awaited
}

// searchOffered searches the chain for keys that were offered to an external payer but are missing
// from the state. Such keys were offered after the backup that was restored, or by an earlier
// cluster with the same seed. The search derives thousands of keys, so it begins only when a pool
// has an external payer.
func (it *depositIteration) searchOffered(ctx context.Context, view *fsm.View) error {
	if !needsOfferSearch(view) {
		return nil
	}
	offers := view.Meta().GetOffers()
	next := max(offers.GetSearchedTo(), fsm.FirstOfferedIndex)
	gap, err := it.offerSearchGap(view)
	if err != nil {
		return err
	}
	end := fsm.FirstOfferedIndex + offers.GetUsed() + gap
	if gap == 0 || next >= end {
		return it.observeOffers(ctx, &fsmpb.ObserveOffers{SearchedTo: next, SearchDone: true})
	}
	indexes := nextIndexes([]indexRange{{next, end}}, next, searchPerIteration)
	candidates, err := it.unknownKeys(ctx, view, indexes)
	if err != nil {
		return err
	}
	found, notFinal, err := it.firstDeposits(ctx, candidates)
	if err != nil {
		return err
	}
	// The search does not advance past a key whose deposit is not final yet.
	to := cmp.Or(notFinal.GetIndex(), next+uint64(len(indexes)))
	for chunk := range slices.Chunk(found, importChunk) {
		if err := it.observeOffers(ctx, &fsmpb.ObserveOffers{Found: chunk}); err != nil {
			return err
		}
	}
	// With an anchor, the lookup has used the beacon state, which includes genesis validators.
	if it.index.Anchor() == 0 {
		if err := it.observeGenesisOffers(ctx, candidates); err != nil {
			return err
		}
	}
	if to == next {
		return nil
	}
	return it.observeOffers(ctx, &fsmpb.ObserveOffers{SearchedTo: to})
}

// offerSearchGap returns how many indexes to search after the last known offer. It is 0 if the
// cluster knows the key of every stake on the chain.
func (it *depositIteration) offerSearchGap(view *fsm.View) (uint64, error) {
	switch unknown, err := it.hasUnknownDeposits(view); {
	case err != nil:
		return 0, err
	case unknown:
		return offerGap, nil
	case it.index.SeesGenesis():
		// Only the genesis state can have unknown keys. The first offer waits until this search
		// ends, so use wideGap, which is a tenth of offerGap.
		return wideGap, nil
	}
	return 0, nil
}

func needsOfferSearch(view *fsm.View) bool {
	isExternal := func(pool *fsmpb.Pool) bool { return pool.GetSettings().GetExternal() }
	return !view.Meta().GetOffers().GetSearchDone() && slices.ContainsFunc(slices.Collect(view.Pools()), isExternal)
}

// unknownKeys derives the keys of these indexes, and returns those that the state lacks.
func (it *depositIteration) unknownKeys(
	ctx context.Context, view *fsm.View, indexes []uint64,
) (unknown []*fsmpb.FoundKey, err error) {
	seed, err := it.seed(ctx)
	if err != nil {
		return nil, err
	}
	defer seed.Zero()
	pubkeys, err := publicKeys(ctx, seed, indexes)
	for i, pubkey := range pubkeys {
		if err == nil && view.Key(pubkey) == nil {
			unknown = append(unknown, &fsmpb.FoundKey{Pubkey: pubkey, Index: indexes[i]})
		}
	}
	return unknown, err
}

// firstDeposits looks up the deposits of the keys in list. found has the keys with a valid deposit
// in a finalized block, each with its first such deposit. Among the other keys, notFinal is the
// first that has a deposit waiting for finality, or nil.
func (it *depositIteration) firstDeposits(
	ctx context.Context, list []*fsmpb.FoundKey,
) (found []*fsmpb.FoundKey, notFinal *fsmpb.FoundKey, err error) {
	keys := keysOfFound(list)
	earlier, err := it.index.EarlierValid(ctx, it.client, keys...)
	if err != nil {
		return nil, nil, err
	}
	for i, f := range list {
		if e := earlier[keys[i]]; e != nil {
			found = append(found, &fsmpb.FoundKey{
				Pubkey: f.GetPubkey(),
				Index:  f.GetIndex(),
				Stake:  it.stakeInBeaconState(*e),
			})
			continue
		}
		events, err := it.index.Seen(keys[i])
		if err != nil {
			return nil, nil, err
		}
		final := slices.DeleteFunc(slices.Clone(events), func(e depositindex.Event) bool {
			return !it.chain.IsFinal(e.BlockNumber)
		})
		switch first, err := it.firstValidDeposit(ctx, final); {
		case err != nil:
			return nil, nil, err
		case first != nil:
			found = append(found, &fsmpb.FoundKey{Pubkey: f.GetPubkey(), Index: f.GetIndex(), Stake: stakeOf(*first)})
		case len(final) < len(events):
			notFinal = cmp.Or(notFinal, f)
		}
	}
	return found, notFinal, nil
}

// stakeInBeaconState reconstructs the deposit of a validator that is known only from the beacon
// state. That state has the current withdrawal credentials, not those of the deposit, and the owner
// may have switched them since, for example to compounding. Such a switch must not look like a
// wrong deposit. So if a valid switch explains the difference, the result has the credentials that
// the payer was asked to use.
func (it *depositIteration) stakeInBeaconState(e depositindex.Event) *fsmpb.Stake {
	view := it.session.View()
	offer := view.TermsOf(view.Key(e.Key[:]))
	if offer != nil && validator.Credentials(offer.GetCredentials()).CanBecome(e.Credentials) {
		e.Credentials = validator.Credentials(offer.GetCredentials())
	}
	return stakeOf(e)
}

func (it *depositIteration) observeOffers(ctx context.Context, c *fsmpb.ObserveOffers) error {
	if _, err := it.session.Propose(ctx, fsmpb.NewCommand(c)); err != nil {
		return fmt.Errorf("record the deposits of %d offered keys: %w", len(c.GetFound()), err)
	}
	if len(c.GetFound()) > 0 {
		it.log.Info("deposits found for offered keys", "keys", len(c.GetFound()))
	}
	return nil
}
