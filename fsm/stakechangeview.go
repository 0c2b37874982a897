package fsm

import (
	"bytes"
	"iter"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

const (
	tableStakeChanges = "stake_changes"

	indexChangesOfKey = "key"     // by public key
	indexOpenChanges  = "open"    // planned or pending, oldest first
	indexTopUps       = "top_ups" // signed top-ups, oldest first
	indexAwaited      = "awaited" // final, without the beacon chain's verdict, oldest first
)

func stakeChangeTable() *memdb.TableSchema {
	byAge := func(s *fsmpb.StakeChange) []byte { return append(orderKey(s.GetPlannedAtMs()), s.GetId()...) }
	return table(
		tableStakeChanges,
		func(s *fsmpb.StakeChange) []byte { return []byte(s.GetId()) },
		partial(indexChangesOfKey, nil, func(s *fsmpb.StakeChange) []byte {
			return slices.Concat(s.GetOperation().GetPubkey(), []byte(s.GetId()))
		}),
		partial(indexOpenChanges, isOpenChange, byAge),
		partial(indexAwaited, awaitsVerdict, byAge),
		partial(indexTopUps, func(s *fsmpb.StakeChange) bool {
			return s.GetOperation().GetKind() == fsmpb.StakeOperation_KIND_TOP_UP && len(s.GetAttempts()) > 0
		}, byAge),
	)
}

func isOpenChange(s *fsmpb.StakeChange) bool {
	return s.GetState() == fsmpb.StakeChange_STATE_PLANNED || s.GetState() == fsmpb.StakeChange_STATE_PENDING
}

func awaitsVerdict(s *fsmpb.StakeChange) bool { return s.GetVerdict() == fsmpb.Verdict_VERDICT_AWAITED }

// StakeChange returns a top-up, withdrawal or consolidation, nil if the ID is unknown.
func (v *View) StakeChange(id string) *fsmpb.StakeChange {
	return first[*fsmpb.StakeChange](v.txn, tableStakeChanges, []byte(id))
}

// StakeChanges iterates over all by ID, from the first that is not less than from.
func (v *View) StakeChanges(from string) iter.Seq[*fsmpb.StakeChange] {
	return lowerBound[*fsmpb.StakeChange](v.txn, tableStakeChanges, []byte(from))
}

// StakeChangesOf iterates over the changes of one key.
func (v *View) StakeChangesOf(pubkey []byte) iter.Seq[*fsmpb.StakeChange] {
	return rows[*fsmpb.StakeChange](v.txn, tableStakeChanges, indexChangesOfKey, pubkey...)
}

// OpenStakeChangeOf returns the planned or pending change of a key, nil if there is none.
func (v *View) OpenStakeChangeOf(pubkey []byte) *fsmpb.StakeChange {
	for s := range v.StakeChangesOf(pubkey) {
		if isOpenChange(s) {
			return s
		}
	}
	return nil
}

// OpenStakeChanges iterates over planned and pending changes, oldest first.
func (v *View) OpenStakeChanges() iter.Seq[*fsmpb.StakeChange] {
	return rows[*fsmpb.StakeChange](v.txn, tableStakeChanges, indexOpenChanges)
}

// AwaitedStakeChanges iterates over final changes of which it is not known yet what the beacon chain did.
func (v *View) AwaitedStakeChanges() iter.Seq[*fsmpb.StakeChange] {
	return rows[*fsmpb.StakeChange](v.txn, tableStakeChanges, indexAwaited)
}

// IsStakeChange reports whether the cluster signed the transaction to change the key's stake.
func (v *View) IsStakeChange(pubkey, txHash []byte) bool {
	for s := range v.StakeChangesOf(pubkey) {
		if bytes.Equal(s.GetTxHash(), txHash) || hasAttempt(s.GetAttempts(), txHash) {
			return true
		}
	}
	return false
}

// TopUpsToday iterates over the signed top-ups of the last 24 hours of cluster time.
func (v *View) TopUpsToday() iter.Seq[*fsmpb.StakeChange] {
	return lastDay[*fsmpb.StakeChange](v, tableStakeChanges, indexTopUps)
}
