package deposits

import (
	"context"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// importChunk is the number of imported keys per lookup and command.
const importChunk = 256

// checkImports looks up the deposits of imported keys. A new key is looked up at once. A key
// without a deposit is looked up again when more blocks are final.
func (it *depositIteration) checkImports(ctx context.Context) error {
	if !it.indexed {
		return nil
	}
	view := it.session.View()
	keys := slices.Collect(view.KeysWithDepositCheck(fsmpb.DepositCheck_DEPOSIT_CHECK_PENDING))
	if it.chain.Final != it.importsChecked {
		keys = slices.AppendSeq(keys, view.KeysWithDepositCheck(fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING))
		if it.chain.Final >= it.waivedFrom {
			// An operator has allowed these keys to be used although no deposit was found, so
			// nothing waits for their lookups. Throttle the lookups to about importChunk keys per
			// block.
			keys = slices.AppendSeq(keys, view.KeysWithDepositCheck(fsmpb.DepositCheck_DEPOSIT_CHECK_WAIVED))
			it.waivedFrom = it.chain.Final + uint64(len(keys))/importChunk
		}
	}
	for chunk := range slices.Chunk(keys, importChunk) {
		if err := it.lookUpImports(ctx, chunk); err != nil {
			// The iteration continues, because new deposits do not depend on this lookup.
			return it.addIfReason(err)
		}
	}
	it.importsChecked = it.chain.Final
	return nil
}

func (it *depositIteration) lookUpImports(ctx context.Context, keys []*fsmpb.Key) error {
	pubkeys := make([][]byte, len(keys))
	for i, k := range keys {
		pubkeys[i] = k.GetPubkey()
	}
	stakes, _, err := it.finalStakes(ctx, pubkeys)
	if err != nil {
		return err
	}
	c := &fsmpb.ObserveImports{}
	for i, k := range keys {
		// A key that has a validator status must have a deposit, even if none was found. The index
		// lacks deposits before its start block.
		if stakes[i] != nil || k.GetValidatorStatus() != "" {
			c.Deposited = append(c.Deposited, k.GetPubkey())
		} else if k.GetDepositCheck() == fsmpb.DepositCheck_DEPOSIT_CHECK_PENDING {
			c.Missing = append(c.Missing, k.GetPubkey())
		}
	}
	if len(c.GetDeposited())+len(c.GetMissing()) == 0 {
		return nil
	}
	if _, err := it.session.Propose(ctx, fsmpb.NewCommand(c)); err != nil {
		return fmt.Errorf("record the deposits of %d imported keys: %w", len(keys), err)
	}
	return nil
}
