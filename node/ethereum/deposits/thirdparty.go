package deposits

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

const (
	// scanPerIteration is the number of keys to look up in the index per iteration.
	scanPerIteration = 20_000
	// maxThirdPartyDeposits limits how many third-party deposits are kept in memory.
	maxThirdPartyDeposits = 10_000
	// updatePerIteration is how many third-party deposits are checked with the execution client in
	// one iteration.
	updatePerIteration = 64
	// retryOldBlocks is the pause between lookups in a block that the client may never have again.
	retryOldBlocks = 10 * time.Minute
)

// thirdPartyDeposit is a deposit for one of the cluster's keys that the cluster did not make.
type thirdPartyDeposit struct {
	depositindex.Place

	key validator.PublicKey
	// checked is set once the signature was checked. Until then, the field signedWithKey has no
	// meaning.
	checked bool
	retryAt time.Time
	// signedWithKey is set if the deposit was signed with the validator's secret key. A top-up
	// needs no such signature.
	signedWithKey bool
	final         bool
	// at is when the deposit was made, or when it made the cluster retire the key. It is set only if
	// signedWithKey is.
	at time.Time
}

// SeedUse describes the third-party deposits that are signed with the secret of one of the
// cluster's keys. Members of different versions exchange it.
type SeedUse struct {
	// Keys counts the keys with such a deposit.
	Keys int `json:"keys"`
	// Key, Place and At describe the latest deposit. At is zero if its block has been pruned.
	Key   string    `json:"key"`
	Place string    `json:"place"`
	At    time.Time `json:"at,omitzero"`
}

// SeedUse returns what this node found when it last led, or nil if it found nothing. Callers must
// not change it.
func (c *Controller) SeedUse() *SeedUse { return c.seedUse.Load() }

// thirdPartySearch is the search for third-party deposits. Each leader looks up all keys once,
// and then only the keys with new events.
type thirdPartySearch struct {
	next       []byte // next is the public key at which the scan of all keys continues.
	scannedAll bool
	// toRecheck has the keys to look up again because they have new events.
	toRecheck map[validator.PublicKey]bool
	found     map[depositindex.Event]*thirdPartyDeposit
	// retired has the planned keys that this leader has retired because of a third-party deposit.
	retired map[validator.PublicKey]bool
}

// noteRetired makes the key's deposits count as new, however old they are. Another cluster with the
// seed pays for the next index, and that shows only when this cluster needs the key.
func (s *thirdPartySearch) noteRetired(key validator.PublicKey) {
	if s.retired == nil {
		s.retired = make(map[validator.PublicKey]bool)
	}
	s.retired[key] = true
}

// recheck adds a key to look up in this iteration.
func (s *thirdPartySearch) recheck(key validator.PublicKey) {
	if s.toRecheck == nil {
		s.toRecheck = make(map[validator.PublicKey]bool)
	}
	s.toRecheck[key] = true
}

// addIndexed schedules a lookup of the keys that have new events. overflow means that there were
// too many such keys to list, so the scan of all keys starts over.
func (s *thirdPartySearch) addIndexed(added []validator.PublicKey, overflow bool) {
	if overflow {
		s.next = nil
		s.scannedAll = false
	}
	for _, key := range added {
		s.recheck(key)
	}
}

// findThirdParty searches for third-party deposits for the cluster's keys, which can reveal that
// another party uses the same seed. It checks keys in every state. It skips imported keys and keys
// that an external party pays for, because their owners may add to the stake.
func (it *depositIteration) findThirdParty(ctx context.Context) error {
	s := &it.thirdParty
	added, overflow := it.index.Drain()
	// Read the state after the events. That way, if an event comes from one of this cluster's own
	// deposits, the state already has that deposit.
	view := it.session.View()
	if !it.isSeedSearched(view, it.chain.Genesis) {
		// Discard the findings until searchSeed has adopted the deposits from any earlier use of
		// this seed. Before that, those deposits would be mistaken for third-party deposits.
		it.thirdParty = thirdPartySearch{}
		return nil
	}
	s.addIndexed(added, overflow)
	for key := range s.toRecheck {
		if err := it.findDeposits(view, view.Key(key[:])); err != nil {
			return err
		}
	}
	s.toRecheck = nil
	if err := it.scanKeys(view, scanPerIteration); err != nil {
		return err
	}
	return it.updateThirdPartyDeposits(ctx, view)
}

// scanKeys continues the scan of all keys. It looks up at most limit keys per call.
func (it *depositIteration) scanKeys(view *fsm.View, limit int) error {
	s := &it.thirdParty
	if s.scannedAll {
		return nil
	}
	n := 0
	for k := range view.Keys(s.next) {
		if n == limit {
			s.next = k.GetPubkey()
			return nil
		}
		if err := it.findDeposits(view, k); err != nil {
			return err
		}
		n++
	}
	s.next = nil
	s.scannedAll = true
	return nil
}

// findDeposits looks up a key's events in the index, and remembers those that are third-party
// deposits.
func (it *depositIteration) findDeposits(view *fsm.View, k *fsmpb.Key) error {
	if k == nil || k.GetImported() || fsm.IsOfferedIndex(k) {
		return nil
	}
	events, err := it.index.Seen(validator.PublicKey(k.GetPubkey()))
	if err != nil {
		return err
	}
	s := &it.thirdParty
	for _, event := range events {
		if paidByUs(view, k, event.Place) || s.found[event] != nil || len(s.found) >= maxThirdPartyDeposits {
			continue
		}
		if s.found == nil {
			s.found = make(map[depositindex.Event]*thirdPartyDeposit)
		}
		s.found[event] = &thirdPartyDeposit{Place: event.Place, key: event.Key}
	}
	return nil
}

// paidByUs reports whether the cluster can account for a deposit event. That is the case if the
// event comes from the cluster's own deposit or top-up for the key, or if it is the existing
// deposit with which the key was adopted.
func paidByUs(view *fsm.View, k *fsmpb.Key, at depositindex.Place) bool {
	adopted := k.GetAdopted()
	lacksHash := common.BytesToHash(adopted.GetTxHash()) == common.Hash{}
	if lacksHash && at.BlockNumber <= adopted.GetBlockNumber() {
		// The key's existing deposit was found in the beacon state, which has no transaction
		// hashes. So every event up to the recorded block counts as that deposit.
		return true
	}
	tx := at.TxHash
	return bytes.Equal(k.GetAdopted().GetTxHash(), tx[:]) || isAttempt(view.Deposit(k.GetPubkey()), tx) ||
		view.IsStakeChange(k.GetPubkey(), tx[:])
}

// updateThirdPartyDeposits reviews the third-party deposits that were found. It drops those that a
// reorg has removed, and checks and logs the new ones.
func (it *depositIteration) updateThirdPartyDeposits(ctx context.Context, view *fsm.View) error {
	var unchecked []*thirdPartyDeposit
	asked := 0
	for event, f := range it.thirdParty.found {
		k := view.Key(f.key[:])
		if k == nil || paidByUs(view, k, f.Place) {
			delete(it.thirdParty.found, event)
			continue
		}
		if !f.final && it.chain.IsFinal(f.BlockNumber) && asked < updatePerIteration {
			asked++
			reorged, err := it.isReorged(ctx, f.Place)
			if err != nil {
				return err
			}
			if reorged {
				delete(it.thirdParty.found, event)
				continue
			}
			f.final = true
			f.retryAt = time.Time{} // No reorg explains a failed lookup now, so warn again.
		}
		if !f.checked && !it.cfg.Now().Before(f.retryAt) && len(unchecked) < updatePerIteration {
			unchecked = append(unchecked, f)
		}
	}
	return it.checkSignatures(ctx, unchecked)
}

// checkSignatures determines whether each third-party deposit was signed with the validator's
// secret key. It reads the events from the execution client, because the index has no signatures.
func (it *depositIteration) checkSignatures(ctx context.Context, unchecked []*thirdPartyDeposit) error {
	logs := make([]chain.Logs, len(unchecked))
	calls := make([]rpc.BatchElem, len(unchecked))
	for i, f := range unchecked {
		calls[i] = it.getDeposits(f.BlockHash, &logs[i])
	}
	if err := it.client.Batch(ctx, calls); err != nil {
		return err
	}
	for i, f := range unchecked {
		if len(logs[i]) == 0 {
			it.postpone(f, calls[i].Error)
			continue
		}
		f.signedWithKey = slices.ContainsFunc(logs[i], it.signedDeposit(f))
		if !f.signedWithKey {
			it.log.Info("third-party top-up for a cluster key", "pubkey", f.key, "transaction", f.TxHash,
				"block", f.BlockNumber)
		} else if err := it.noteSigned(ctx, f); err != nil {
			return err
		}
		f.checked = true
	}
	return nil
}

// postpone warns once of a deposit whose event could not be read, and sets the next attempt.
func (it *depositIteration) postpone(f *thirdPartyDeposit, reason error) {
	if f.retryAt.IsZero() {
		it.log.Warn(
			"cannot check who signed a third-party deposit: the execution client does not return its event, or a reorg has removed it",
			"pubkey",
			f.key,
			"transaction",
			f.TxHash,
			"block",
			f.BlockNumber,
			"error",
			reason,
		)
	}
	f.retryAt = it.cfg.Now()
	if it.chain.MayBePruned(f.BlockNumber) {
		f.retryAt = f.retryAt.Add(retryOldBlocks)
	}
}

// noteSigned dates and logs a third-party deposit that was signed with the validator's secret key.
func (it *depositIteration) noteSigned(ctx context.Context, f *thirdPartyDeposit) (err error) {
	// Retire the key if the third party front-ran the cluster's own deposit, although that deposit
	// is already final. Earlier Keysteward versions marked a front-run deposit as final without
	// retiring its key.
	if d := it.session.View().Deposit(f.key[:]); d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_FINAL {
		if err := it.retireFrontRun(ctx, d); err != nil {
			return err
		}
	}
	f.at, err = it.timeOf(ctx, f)
	if err != nil {
		return err
	}
	it.log.Error("third-party deposit for a cluster key", "pubkey", f.key, "transaction", f.TxHash,
		"block", f.BlockNumber, "signed_with_the_secret", true, "meaning", seedUseExplanation)
	return nil
}

// timeOf returns when a deposit's block was made, so that a new leader does not take an old deposit
// for a new one. A block that is not final counts as new, and one that is pruned has the zero time.
func (it *depositIteration) timeOf(ctx context.Context, f *thirdPartyDeposit) (time.Time, error) {
	now := it.cfg.Now().UTC()
	number := f.BlockNumber
	if !it.chain.IsFinal(number) || it.thirdParty.retired[f.key] {
		return now, nil
	}
	var block *chain.Block
	if err := it.client.AllButPruned(ctx, chain.GetBlock(number, &block)); err != nil {
		return time.Time{}, fmt.Errorf("block %d: %w", number, err)
	}
	if block == nil {
		return time.Time{}, nil
	}
	// The timestamps of a custom network can be in the future.
	return time.Unix(min(int64(block.Time), now.Unix()), 0).UTC(), nil //nolint:gosec // seconds fit
}

// signedDeposit returns a predicate for logs. A log matches if it has the transaction and public
// key of the third-party deposit f, and its deposit signature is valid.
func (it *depositIteration) signedDeposit(f *thirdPartyDeposit) func(*types.Log) bool {
	return func(log *types.Log) bool {
		if log.TxHash != f.TxHash {
			return false
		}
		event, err := chain.ParseDepositEvent(log, it.cfg.Network.DepositContract)
		return err == nil && event.PublicKey == f.key && event.Signed(it.cfg.Network.ForkVersion)
	}
}

const seedUseExplanation = "it is signed with the validator's secret key, so either the same seed is in use elsewhere, or another party repeated a deposit of this cluster. Stop the other cluster, or its validators will be slashed (keysteward deposits verify lists all deposits)"

// checkSeedUse holds back new deposits while another party appears to be depositing with the same
// seed. The evidence is a third-party deposit that was signed with the secret of one of the
// cluster's keys. checkSeedUse returns a reason to wait until that deposit is final. Waiting longer
// would not help: by then the key is either retired, or has received the cluster's deposit too.
func (it *depositIteration) checkSeedUse() *waiting.Reason {
	for _, f := range it.thirdPartyDeposits() {
		if f.signedWithKey && !f.final {
			return waiting.For(waiting.SeedUsedElsewhere,
				"third-party deposit for key %s of this cluster in transaction %s of block %d: "+
					"%s; new deposits continue when that block is final",
				f.key, f.TxHash, f.BlockNumber, seedUseExplanation)
		}
	}
	return nil
}

// thirdPartyDeposits returns the third-party deposits whose signatures have been checked, oldest
// first.
func (it *depositIteration) thirdPartyDeposits() []*thirdPartyDeposit {
	var list []*thirdPartyDeposit
	for _, f := range it.thirdParty.found {
		if f.checked {
			list = append(list, f)
		}
	}
	slices.SortFunc(list, func(a, b *thirdPartyDeposit) int {
		return cmp.Or(cmp.Compare(a.BlockNumber, b.BlockNumber), bytes.Compare(a.key[:], b.key[:]),
			bytes.Compare(a.TxHash[:], b.TxHash[:]))
	})
	return list
}

// reportThirdParty shows the third-party deposits in the metrics, and the signed ones in
// [Controller.SeedUse]. They are no reason in the deposit status, because deposits continue.
func (it *depositIteration) reportThirdParty() {
	signed := make(map[validator.PublicKey]bool)
	toppedUp := make(map[validator.PublicKey]bool)
	var use *SeedUse
	checked := it.thirdPartyDeposits()
	for _, f := range checked {
		if !f.signedWithKey {
			toppedUp[f.key] = true
			continue
		}
		signed[f.key] = true
		if use == nil || !f.at.Before(use.At) {
			use = &SeedUse{Key: f.key.String(), Place: f.Where(), At: f.at}
		}
		use.Keys = len(signed)
	}
	// A search that is still running does not replace what an earlier one has found.
	isComplete := it.thirdParty.scannedAll && len(checked) == len(it.thirdParty.found)
	if last := it.seedUse.Load(); isComplete || last == nil || (use != nil && use.At.After(last.At)) {
		it.seedUse.Store(use)
	}
	it.metrics.setThirdParty(len(signed), len(toppedUp))
}
