package deposits

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// maxLosses is how often a deposit may be lost before the controller gives up on it. A deposit is
// lost if its transaction reverts or another transaction uses its nonce. Each loss can cost gas.
const maxLosses = 3

// chooseKeys returns the keys whose deposits should be signed in this iteration. It takes the
// oldest planned deposits first, as many as the limits allow. It returns no keys while a check of
// the account, the chain or the settings fails.
func (it *depositIteration) chooseKeys(ctx context.Context, view *fsm.View) ([]*fsmpb.Key, error) {
	obstacle := cmp.Or(
		it.checkHealth(),
		it.checkNonces(),
		it.stoppedReason(view),
		it.checkSettings(view),
		it.checkSeedUse(),
	)
	if obstacle != nil {
		return nil, obstacle
	}
	if it.isNonceUnsafe(view) {
		return nil, nil
	}
	if !it.isSeedSearched(view, it.chain.Genesis) {
		// The search for existing deposits of the seed's keys must finish first. searchSeed has
		// already reported this wait.
		return nil, nil
	}
	if w := it.checkForks(view); w != nil && hasAny(view.ToSign()) {
		return nil, w
	}
	// This check must follow checkForks, which waits until the chain's schedule is known.
	if it.cfg.Izar.Applies() {
		return nil, nil // reportIzar adds the reason.
	}
	slots := it.freeSlots(view)
	left, limitReached := it.depositsLeftToday(view)
	var keys []*fsmpb.Key
	for d := range view.ToSign() {
		if len(keys) >= slots {
			break
		}
		k := view.Key(d.GetPubkey())
		if view.AdoptionHold(fsm.PoolID(k)) != fsm.NoAdoptionHold {
			continue // reportAdoptedKeys adds the reason.
		}
		depositCount := it.toDepositCount(it.amountOf(k))
		if w := cmp.Or(it.checkPoolSettings(view, k, depositCount), it.checkCredentials(ctx, view, k)); w != nil {
			it.addReason(w)
			continue
		}
		if depositCount > left {
			it.addReason(limitReached)
			break
		}
		if !it.indexed {
			return nil, waiting.For(waiting.IndexingEvents, "indexing deposits: block %d of %d",
				it.index.Status().NextBlock, uint64(it.chain.Head.Number))
		}
		w, err := it.checkKey(ctx, d)
		if err != nil {
			return nil, err
		}
		if w != nil {
			it.addReason(w)
			continue
		}
		keys = append(keys, k)
		left -= depositCount
	}
	return keys, nil
}

// checkPoolSettings holds back a deposit if the key's pool has set a withdrawal address or an
// amount that this leader's command-line flags forbid. It returns the reason, or nil. The flags
// override the pool's settings, so that an admin's API credential alone is not enough to redirect
// the funding account's ETH. The deposit is also held back if a restore disputes the pool's
// withdrawal address.
func (it *depositIteration) checkPoolSettings(view *fsm.View, k *fsmpb.Key, depositCount int) *waiting.Reason {
	t := view.TermsOf(k)
	switch {
	case t == nil:
	case view.DisputesOwner(k, t.GetCredentials()):
		return waiting.For(waiting.OwnerNotAllowed, "the withdrawal address of pool %s is disputed after a "+
			"restore: see keysteward restore status, and apply the pool", view.PoolOf(k))
	case !it.StakePlanner().Allows(validator.Credentials(t.GetCredentials())):
		return waiting.For(waiting.OwnerNotAllowed, "keys of pool %s have the withdrawal address %s: "+
			"add it to the servers' --allowed-withdrawal-addresses",
			view.PoolOf(k), common.BytesToAddress(t.GetCredentials()))
	case it.cfg.MaxPerDay > 0 && depositCount > it.cfg.MaxPerDay:
		return waiting.For(waiting.AboveDailyLimit,
			"one deposit of pool %s counts as %d deposits of --amount-gwei, which exceeds the daily limit: raise "+
				"--max-deposits-per-day (now %d)",
			view.PoolOf(k), depositCount, it.cfg.MaxPerDay)
	}
	return nil
}

// isNonceUnsafe reports whether it is unsafe to use the funding account's next nonce. That is the
// case if a restore has left the nonce uncertain, or if an earlier step of this iteration has found
// a transaction that it cannot account for.
func (it *depositIteration) isNonceUnsafe(view *fsm.View) bool {
	isUnexplained := func(w *waiting.Reason) bool {
		isMissing := w.Code == waiting.EventMissing || w.Code == waiting.ReceiptsMissing
		return !w.OtherAccount && (w.Code == waiting.ForeignTransaction || isMissing)
	}
	return it.account(view).GetUnsettled() || slices.ContainsFunc(it.reasons, isUnexplained)
}

// freeSlots returns how many more deposits can be in flight, which means signed and not yet
// included.
func (it *depositIteration) freeSlots(view *fsm.View) int {
	slots := it.cfg.InFlight
	for _, state := range []fsmpb.DepositState{
		fsmpb.DepositState_DEPOSIT_STATE_SIGNED, fsmpb.DepositState_DEPOSIT_STATE_SENT,
	} {
		for range view.DepositsIn(state) {
			slots--
		}
	}
	return slots
}

// checkKey returns a reason to wait if the key must not get a deposit: its deposit was lost too
// often, or the chain already has one for it.
func (it *depositIteration) checkKey(ctx context.Context, d *fsmpb.Deposit) (*waiting.Reason, error) {
	if n := timesLost(d); n >= maxLosses {
		return waiting.For(waiting.ContractReverts, "the deposit for 0x%x was lost %d times, last reason: %s",
			d.GetPubkey(), n, d.GetLosses()[len(d.GetLosses())-1].GetReason()), nil
	}
	events, err := it.index.Seen(validator.PublicKey(d.GetPubkey()))
	if err != nil {
		return nil, err
	}
	for _, at := range events {
		reorged, err := it.isReorged(ctx, at.Place)
		if err != nil {
			return nil, err
		}
		if !reorged {
			return waiting.For(waiting.ForeignDeposit, "third-party deposit for 0x%x in transaction %s, block %d: "+
				"a second deposit would only add to the validator's balance. The key is replaced when the "+
				"third-party deposit is final",
				d.GetPubkey(), at.TxHash, at.BlockNumber), nil
		}
	}
	return it.checkBeaconState(ctx, d.GetPubkey())
}

// checkBeaconState returns a reason to wait if the beacon state has a stake for the key.
func (it *depositIteration) checkBeaconState(ctx context.Context, pubkey []byte) (*waiting.Reason, error) {
	switch exists, err := it.inBeaconState(ctx, pubkey); {
	case err != nil:
		return nil, err
	case exists:
		return waiting.For(waiting.ForeignDeposit,
			"the beacon state has a deposit for 0x%x: this key will be replaced with another key", pubkey), nil
	}
	if exists, err := it.index.HasUnlistedValidator(ctx, validator.PublicKey(pubkey)); err != nil || !exists {
		return nil, err
	}
	return waiting.For(waiting.ForeignDeposit, "key 0x%x has a validator, but no DepositEvent, and was not active "+
		"at genesis: if execution client %s has synced, run keysteward keys retire for this key to have it "+
		"replaced", pubkey, it.client.URL), nil
}

// timesLost returns how often the deposit was lost. It counts nonces, because a transaction and its
// replacements share one nonce and are lost together.
func timesLost(d *fsmpb.Deposit) int {
	n := 0
	for i, l := range d.GetLosses() {
		if i == 0 || l.GetNonce() != d.GetLosses()[i-1].GetNonce() {
			n++
		}
	}
	return n
}

// isReorged reports whether a different, final block has replaced the block of an event.
func (it *depositIteration) isReorged(ctx context.Context, at depositindex.Place) (bool, error) {
	if !it.chain.IsFinal(at.BlockNumber) {
		return false, nil
	}
	var current *chain.Block
	if err := it.client.AllButPruned(ctx, chain.GetBlock(at.BlockNumber, &current)); err != nil {
		return false, fmt.Errorf("block %d: %w", at.BlockNumber, err)
	}
	return current != nil && current.Hash != at.BlockHash, nil
}

// simulate estimates the gas of the deposits and drops those that would fail.
func (it *depositIteration) simulate(ctx context.Context, payments []payment) ([]payment, error) {
	estimates := make([]quantity, len(payments))
	calls := make([]rpc.BatchElem, len(payments))
	for i, pay := range payments {
		calls[i] = estimateGasCall(it.cfg, pay, &estimates[i])
	}
	if err := it.client.Batch(ctx, calls); err != nil {
		return nil, err
	}
	var payable []payment
	for i, pay := range payments {
		switch err := calls[i].Error; {
		case err != nil && it.cfg.Network.Warning != "":
			it.addReason(waiting.For(waiting.ContractReverts, "simulated deposit for %s fails: %v: %s",
				pay.data.PublicKey, err, it.cfg.Network.Warning))
		case err != nil:
			it.addReason(waiting.For(waiting.ContractReverts, "simulated deposit for %s fails: %v",
				pay.data.PublicKey, err))
		case uint64(estimates[i]) > maxEstimate:
			it.addReason(waiting.For(waiting.ContractReverts, "the deposit for %s needs %d gas, expected at most %d",
				pay.data.PublicKey, uint64(estimates[i]), uint64(maxEstimate)))
		default:
			payable = append(payable, pay)
		}
	}
	return payable, nil
}
