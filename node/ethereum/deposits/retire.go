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

// retireForeign retires keys whose deposit is only planned but that already have a final third-party deposit. If that
// deposit was made before the search for existing deposits, the key is adopted instead: the cluster takes it over with that
// deposit. In both cases, the request that reserved the key gets another one.
func (p *pass) retireForeign(ctx context.Context) error {
	view := p.session.View()
	if !p.searched(view, p.chain.Genesis) {
		return nil // Wait for searchSeed, because an unknown deposit may come from an earlier use of this seed.
	}
	earlier, err := p.earlierDeposits(ctx, view)
	if err != nil {
		return err
	}
	var foreign []*fsmpb.Observation
	var existing []*fsmpb.FoundKey
	for d := range view.ToSign() {
		at, err := p.finalDeposit(ctx, validator.PublicKey(d.GetPubkey()))
		old := at == nil || at.BlockNumber <= view.Meta().GetSeedSearch().GetBlockNumber()
		at = cmp.Or(at, earlier[validator.PublicKey(d.GetPubkey())])
		switch {
		case err != nil:
			return err
		case at == nil:
		case old && len(d.GetLosses()) == 0 && canAdoptMore(view):
			existing = append(existing, &fsmpb.FoundKey{Pubkey: d.GetPubkey(), Index: view.Key(d.GetPubkey()).GetIndex(), Stake: stakeOf(*at)})
		default:
			foreign = append(foreign, &fsmpb.Observation{
				Pubkey: d.GetPubkey(), Kind: fsmpb.Observation_KIND_FOREIGN,
				TxHash: at.TxHash[:], BlockNumber: at.BlockNumber, BlockHash: at.BlockHash[:],
				Reason: "third-party deposit in " + at.Where(),
			})
			p.log.Warn("key retired: third-party deposit", "pubkey", at.Key.String(), "transaction", at.TxHash, "block", at.BlockNumber)
		}
	}
	slices.SortFunc(existing, func(a, b *fsmpb.FoundKey) int { return cmp.Compare(a.GetIndex(), b.GetIndex()) })
	if err := p.adoptMore(ctx, existing); err != nil {
		return err
	}
	return p.observe(ctx, foreign)
}

// earlierDeposits looks up all planned keys in the beacon state at once.
func (p *pass) earlierDeposits(ctx context.Context, view *fsm.View) (map[validator.PublicKey]*depositindex.Event, error) {
	var keys []validator.PublicKey
	if p.indexed {
		// The keys are looked up only if the index is up to date. Otherwise a recent deposit would be mistaken for an old one.
		for d := range view.ToSign() {
			keys = append(keys, validator.PublicKey(d.GetPubkey()))
		}
	}
	return p.index.Earlier(ctx, p.client, keys...)
}

// finalDeposit returns the first final deposit for a planned key, nil if there is none.
func (p *pass) finalDeposit(ctx context.Context, key validator.PublicKey) (*depositindex.Event, error) {
	events, err := p.index.Seen(key)
	if err != nil {
		return nil, err
	}
	for _, at := range events {
		// Have findThirdParty look up this key, which may have been generated after the event was indexed.
		p.thirdParty.recheck(key)
		if !p.chain.IsFinal(at.BlockNumber) {
			continue
		}
		if reorged, err := p.isReorged(ctx, at.Place); err != nil || !reorged {
			return &at, err
		}
	}
	return nil, nil
}
