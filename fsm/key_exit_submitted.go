package fsm

import (
	"iter"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A beacon node can accept an exit and then lose it, so the leader sends it again until the chain
// shows it. This file has the record of the exits that it may send. An exit that was only signed
// never enters that record. A row outlasts the exit's inclusion, which a reorg can undo, and ends
// when the validator has exited.

const tableSubmittedExits = "submitted_exits"

// TracksExits reports whether the cluster's feature level allows it to record submitted exits.
func (v *View) TracksExits() bool { return v.Meta().GetFeatureLevel() >= RevocationLevel }

// SubmittedExit returns the exit that the cluster has submitted for a key, or nil if there is none.
func (v *View) SubmittedExit(pubkey []byte) *fsmpb.SubmittedExit {
	return rowByID[*fsmpb.SubmittedExit](v.txn, tableSubmittedExits, pubkey)
}

// AwaitedExits iterates over the submitted exits that the chain did not show when it was last read,
// each with its key.
func (v *View) AwaitedExits() iter.Seq2[*fsmpb.Key, *fsmpb.SubmittedExit] {
	return func(yield func(*fsmpb.Key, *fsmpb.SubmittedExit) bool) {
		for exit := range rowsFrom[*fsmpb.SubmittedExit](v.txn, tableSubmittedExits, nil) {
			k := v.Key(exit.GetPubkey())
			awaited := k != nil && !HasExitEpoch(k)
			if awaited && !yield(k, exit) {
				return
			}
		}
	}
}

// HasExitEpoch reports whether the recorded status of the key's validator says that it exits or has
// exited.
func HasExitEpoch(k *fsmpb.Key) bool {
	status := k.GetValidatorStatus()
	return status == "active_exiting" || status == "active_slashed" || HasExited(k)
}

// HasExited reports whether the recorded status of the key's validator says that it is past its
// exit epoch.
func HasExited(k *fsmpb.Key) bool {
	status := k.GetValidatorStatus()
	return strings.HasPrefix(status, "exited_") || strings.HasPrefix(status, "withdrawal_")
}

// addSubmittedExit keeps the time of the first request, so that repeating a request cannot postpone
// the alarm.
func (w keyTxn) addSubmittedExit(exit *fsmpb.AllowExits_Exit) {
	if HasExited(w.key(exit.GetPubkey())) {
		return
	}
	row := &fsmpb.SubmittedExit{Pubkey: exit.GetPubkey(), Epoch: exit.GetEpoch(), SinceWallMs: w.cmd.GetWallMs()}
	if old := w.view().SubmittedExit(exit.GetPubkey()); old != nil {
		row = proto.CloneOf(old)
		row.RequestedAgain = true
	}
	mustInsert(w.txn, tableSubmittedExits, row)
}

// dropRejectedExit keeps an exit from being sent later, when its caller was told that it had
// failed.
func (w keyTxn) dropRejectedExit(c *fsmpb.DropRejectedExit) Result {
	if exit := w.view().SubmittedExit(c.GetPubkey()); exit != nil && !exit.GetRequestedAgain() {
		mustDelete(w.txn, tableSubmittedExits, exit)
	}
	return Result{}
}

func (w keyTxn) endSubmittedExit(k *fsmpb.Key) {
	if !HasExited(k) {
		return
	}
	if exit := w.view().SubmittedExit(k.GetPubkey()); exit != nil {
		mustDelete(w.txn, tableSubmittedExits, exit)
	}
}

// keepSubmittedExits adds the exits of the discarded state to those of the backup. An exit whose
// key the backup lacks is kept too, and is sent again if the key returns.
func (w keyTxn) keepSubmittedExits(old *entryTxn) {
	for exit := range rowsFrom[*fsmpb.SubmittedExit](old.txn, tableSubmittedExits, nil) {
		if !HasExited(w.key(exit.GetPubkey())) {
			mustInsert(w.txn, tableSubmittedExits, exit)
		}
	}
}

func (c *invariantChecker) checkSubmittedExits() {
	for exit := range rowsFrom[*fsmpb.SubmittedExit](c.view.txn, tableSubmittedExits, nil) {
		if HasExited(c.view.Key(exit.GetPubkey())) {
			c.failf("the exit of key %x is still submitted, although its validator has exited", exit.GetPubkey())
		}
	}
}
