package fsm

import (
	"iter"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A beacon node can accept an exit and then lose it, so the leader sends the exit again until the
// chain shows it. This file has the table of the exits that the leader may send. An exit that was
// only signed, and not submitted, never enters that table. A row stays after the exit is included
// in a block, because a reorg can undo that. The row is deleted when the validator has exited.

// TracksExits reports whether the cluster's feature level allows it to record submitted exits.
func (v *View) TracksExits() bool { return v.Meta().GetFeatureLevel() >= RevocationLevel }

// SubmittedExit returns the exit that the cluster has submitted for a key, or nil if there is none.
func (v *View) SubmittedExit(pubkey []byte) *fsmpb.SubmittedExit {
	return rowByID(v.txn, tableSubmittedExits, pubkey)
}

// AwaitedExits iterates over the submitted exits that the chain did not show when it was last read,
// each with its key.
func (v *View) AwaitedExits() iter.Seq2[*fsmpb.Key, *fsmpb.SubmittedExit] {
	return func(yield func(*fsmpb.Key, *fsmpb.SubmittedExit) bool) {
		for exit := range rowsFrom(v.txn, tableSubmittedExits, nil) {
			k := v.Key(exit.GetPubkey())
			awaited := k != nil && !HasExitEpoch(k)
			if awaited && !yield(k, exit) {
				return
			}
		}
	}
}

// HasExitEpoch reports whether the recorded status of the key's validator says that it is exiting
// or has exited.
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

// addSubmittedExit records an exit that the leader may send. It keeps the time of the first
// request, so that repeating the request cannot postpone the alert about an overdue exit.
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

// dropRejectedExit deletes an exit whose caller was told that it had failed, so that the leader
// does not send it later. An exit that was requested more than once stays.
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

// keepSubmittedExits runs during a restore, and adds the exits of the discarded state (old) to the
// backup's exits. An exit whose key the backup lacks is kept too, and is sent again if the key
// returns.
func (w keyTxn) keepSubmittedExits(old *entryTxn) {
	for exit := range rowsFrom(old.txn, tableSubmittedExits, nil) {
		if !HasExited(w.key(exit.GetPubkey())) {
			mustInsert(w.txn, tableSubmittedExits, exit)
		}
	}
}

func (c *invariantChecker) checkSubmittedExits() {
	for exit := range rowsFrom(c.view.txn, tableSubmittedExits, nil) {
		if HasExited(c.view.Key(exit.GetPubkey())) {
			c.failf("the exit of key %x is still submitted, although its validator has exited", exit.GetPubkey())
		}
	}
}
