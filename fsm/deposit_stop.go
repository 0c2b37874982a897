package fsm

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// StopKind says why deposits from an account are stopped, and so what an operator must check before
// resuming them.
type StopKind int

// A stop with several reasons has the kind of its first reason.
const (
	// StoppedByOtherSender means that another party has sent transactions from the account.
	StoppedByOtherSender StopKind = iota
	// StoppedByFrontRun means that a deposit of the account was front-run, so its stake went to a
	// validator with another party's withdrawal credentials.
	StoppedByFrontRun
	// StoppedByUnexplainedNonces means that a restore found no keys for some of the account's
	// transactions.
	StoppedByUnexplainedNonces
	// StoppedByFork means that the chain runs a fork that the leader did not know.
	StoppedByFork
	// StoppedByHold means that payments are held after a restore.
	StoppedByHold
)

// StopKindOf returns the kind of a stop. The state and the API have only the text of the stop's
// reason, so the prefixes of those texts must never change.
func StopKindOf(reason string) StopKind {
	switch {
	case strings.HasPrefix(reason, FrontRun):
		return StoppedByFrontRun
	case strings.HasPrefix(reason, UnexplainedStop):
		return StoppedByUnexplainedNonces
	case strings.HasPrefix(reason, ForkStop):
		return StoppedByFork
	case strings.HasPrefix(reason, HeldStop):
		return StoppedByHold
	}
	return StoppedByOtherSender
}

// stopSeparator joins the reasons of a stop.
const stopSeparator = "; also: "

// maxReasonsOfKind limits how many reasons of one kind a stop keeps, because every pending deposit
// can add a reason. The audit log has all reasons.
const maxReasonsOfKind = 4

// StopKindsOf returns the kinds of all reasons of a stop, each once.
func StopKindsOf(reasons string) (kinds []StopKind) {
	for reason := range strings.SplitSeq(reasons, stopSeparator) {
		if kind := StopKindOf(reason); !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// recordStop is [depositTxn.addStop] for a reason whose text comes from a command.
func (w depositTxn) recordStop(a *fsmpb.Account, reason string, nonce uint64) {
	if !w.follows(stopsKeepTheirReasons) {
		w.replaceStop(a, reason, nonce)
		return
	}
	w.addStop(a, truncate(reason), nonce)
}

// addStop stops an account, or adds further reasons to its stop. One command ends the stop for all
// of its reasons, so the operator must see them all.
func (w depositTxn) addStop(a *fsmpb.Account, further string, nonce uint64) {
	if !w.follows(stopsKeepTheirReasons) {
		w.extendStop(a, further, nonce)
		return
	}
	old := a.GetStop()
	var reasons []string
	if old != nil {
		reasons = strings.Split(old.GetReason(), stopSeparator)
	}
	for reason := range strings.SplitSeq(further, stopSeparator) {
		reasons = withStopReason(reasons, truncate(reason), nonce > old.GetNonce())
	}
	a = proto.CloneOf(a)
	a.Stop = &fsmpb.Stop{
		Reason: strings.Join(reasons, stopSeparator), Nonce: max(nonce, old.GetNonce()),
		SinceWallMs: cmp.Or(old.GetSinceWallMs(), w.cmd.GetWallMs()),
	}
	if !proto.Equal(a.GetStop(), old) {
		mustInsert(w.txn, tableAccounts, a)
		w.record(auditaction.AccountStop, hexName(a.GetAddress()), further)
	}
}

// withStopReason adds a reason, or replaces a listed reason that differs only in its details if
// newer is set. A front-run deposit is listed first, because older versions choose their advice by
// the prefix of the whole text.
func withStopReason(reasons []string, reason string, newer bool) []string {
	var ofKind []int
	for i, known := range reasons {
		if withoutDetails(known) == withoutDetails(reason) {
			if newer {
				reasons[i] = reason
			}
			return reasons
		}
		if StopKindOf(known) == StopKindOf(reason) {
			ofKind = append(ofKind, i)
		}
	}
	switch {
	case len(ofKind) >= maxReasonsOfKind:
		reasons[slices.Max(ofKind)] = reason
		return reasons
	case StopKindOf(reason) == StoppedByFrontRun:
		return slices.Insert(reasons, 0, reason)
	}
	return append(reasons, reason)
}

func withoutDetails(reason string) string {
	cause, _, _ := strings.Cut(strings.TrimPrefix(reason, FrontRun), ": ")
	return cause
}
