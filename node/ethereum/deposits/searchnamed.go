package deposits

import (
	"context"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// namedRanges returns the key indexes to search for existing deposits: a range of wideGap indexes from each start index that
// the operator has named (Config.StartIndexes).
func namedRanges(starts []uint64) []indexRange {
	var ranges []indexRange
	for _, start := range starts {
		ranges = append(ranges, indexRange{start, start + wideGap})
	}
	return ranges
}

// searchNamed searches for existing deposits, starting at each key index in Config.StartIndexes. It does so once per
// process. New deposits do not wait for this search, because each key is checked before its deposit is signed.
func (p *pass) searchNamed(ctx context.Context) error {
	view := p.session.View()
	if len(p.named) == 0 || !p.indexed || !p.searched(view, p.chain.Genesis) || !canAdoptMore(view) {
		return nil
	}
	seed, err := p.seed(ctx)
	if err != nil {
		return p.addIfReason(err)
	}
	defer seed.Zero()
	for n := 0; n < searchPass/searchChunk && len(p.named) > 0; n++ {
		if err := p.searchNamedNext(ctx, seed); err != nil {
			return p.addIfReason(err)
		}
	}
	return nil
}

func (p *pass) searchNamedNext(ctx context.Context, seed *validator.Seed) error {
	r := &p.named[0]
	indexes := nextIndexes(p.named[:1], 0, searchChunk)
	if len(indexes) == 0 {
		p.log.Info("searched from a named start index", "to", r.to)
		p.named = p.named[1:]
		return nil
	}
	found, notFinal, err := p.findKeys(ctx, seed, indexes)
	if err != nil {
		return err
	}
	view := p.session.View()
	found = slices.DeleteFunc(found, func(f *fsmpb.FoundKey) bool {
		if f != nil {
			r.to = max(r.to, f.GetIndex()+1+wideGap)
		}
		return f == nil || view.Key(f.GetPubkey()) != nil
	})
	if err := p.adoptMore(ctx, found); err != nil {
		return err
	}
	if notFinal != nil {
		r.from = indexes[notFinal.at]
		return waiting.For(waiting.SearchingSeed, "the existing deposit for key index %d of the seed, in block %d, is not final yet; "+
			"deposits for other keys continue", r.from, notFinal.block)
	}
	r.from = indexes[len(indexes)-1] + 1
	return nil
}

func canAdoptMore(view *fsm.View) bool {
	return view.Accepts(fsmpb.NewCommand(&fsmpb.AdoptMoreKeys{})) == nil
}

// adoptMore records keys that have an existing deposit but that searchSeed did not find. The keys must be ordered by index.
func (p *pass) adoptMore(ctx context.Context, found []*fsmpb.FoundKey) error {
	for chunk := range slices.Chunk(found, searchChunk) {
		_, err := p.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.AdoptMoreKeys{Found: chunk}))
		if err != nil {
			return fmt.Errorf("adopt keys from index %d: %w", chunk[0].GetIndex(), err)
		}
		p.logAdopted(chunk)
	}
	return nil
}
