package deposits

import (
	"cmp"
	"context"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// retireForeign keeps the cluster from paying for a key that another party has already paid for. It
// checks the keys whose deposit is planned but not signed, and retires each key that has a final
// deposit on the chain.
//
// A deposit that predates the search for the seed's existing deposits (searchSeed) is treated as if
// that search had found it: the cluster adopts the key, which means that it keeps the key and pays
// nothing. In both cases, the pod's request that had reserved the key gets a different key.
func (it *depositIteration) retireForeign(ctx context.Context) error {
	view := it.session.View()
	if !it.isSeedSearched(view, it.chain.Genesis) {
		// Wait for searchSeed, because an unknown deposit may come from an earlier use of this
		// seed.
		return nil
	}
	earlier, err := it.earlierDeposits(ctx, view)
	if err != nil {
		return err
	}
	var foreign []*fsmpb.Observation
	var existing []*fsmpb.FoundKey
	for d := range view.ToSign() {
		at, err := it.finalDeposit(ctx, validator.PublicKey(d.GetPubkey()))
		old := at == nil || at.BlockNumber <= view.Meta().GetSeedSearch().GetBlockNumber()
		at = cmp.Or(at, earlier[validator.PublicKey(d.GetPubkey())])
		switch {
		case err != nil:
			return err
		case at == nil:
		case old && len(d.GetLosses()) == 0:
			existing = append(existing, &fsmpb.FoundKey{
				Pubkey: d.GetPubkey(),
				Index:  view.Key(d.GetPubkey()).GetIndex(),
				Stake:  stakeOf(*at),
			})
		default:
			foreign = append(foreign, &fsmpb.Observation{
				Pubkey: d.GetPubkey(), Kind: fsmpb.Observation_KIND_FOREIGN,
				TxHash: at.TxHash[:], BlockNumber: at.BlockNumber, BlockHash: at.BlockHash[:],
				Reason: "third-party deposit in " + at.Where(),
			})
			it.thirdParty.noteRetired(at.Key)
			it.log.Warn("key retired: third-party deposit",
				"pubkey", at.Key.String(), "transaction", at.TxHash, "block", at.BlockNumber)
		}
	}
	slices.SortFunc(existing, func(a, b *fsmpb.FoundKey) int { return cmp.Compare(a.GetIndex(), b.GetIndex()) })
	if err := it.adoptMore(ctx, existing); err != nil {
		return err
	}
	return it.observe(ctx, foreign)
}

// earlierDeposits looks up all planned keys in the beacon state at once.
func (it *depositIteration) earlierDeposits(
	ctx context.Context, view *fsm.View,
) (map[validator.PublicKey]*depositindex.Event, error) {
	var keys []validator.PublicKey
	if it.indexed {
		// Look up the keys only if the index of deposit events is up to date. The caller treats a
		// deposit as old if the beacon state has it and the index does not. With a lagging index, a
		// recent deposit would look the same.
		for d := range view.ToSign() {
			keys = append(keys, validator.PublicKey(d.GetPubkey()))
		}
	}
	return it.index.Earlier(ctx, it.client, keys...)
}

// finalDeposit returns the first final deposit for a planned key, nil if there is none.
func (it *depositIteration) finalDeposit(ctx context.Context, key validator.PublicKey) (*depositindex.Event, error) {
	events, err := it.index.Seen(key)
	if err != nil {
		return nil, err
	}
	for _, at := range events {
		// Tell findThirdParty to check this key. It may have missed the event, because the key may
		// not have been generated yet when the event was indexed.
		it.thirdParty.recheck(key)
		if !it.chain.IsFinal(at.BlockNumber) {
			continue
		}
		if reorged, err := it.isReorged(ctx, at.Place); err != nil || !reorged {
			return &at, err
		}
	}
	return nil, nil
}
