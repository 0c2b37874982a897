package fsm

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// StopKind says why deposits from an account are stopped, and so what an operator must check before resuming them.
type StopKind int

// A stop with several reasons has the kind of the first.
const (
	// StoppedByOtherSender means that another party has sent transactions from the account.
	StoppedByOtherSender StopKind = iota
	// StoppedByFrontRun means that a deposit of the account went to another owner.
	StoppedByFrontRun
	// StoppedByUnexplainedNonces means that a restore found no keys for some of the account's transactions.
	StoppedByUnexplainedNonces
	// StoppedByFork means that the chain runs a fork that the leader did not know.
	StoppedByFork
	// StoppedByHold means that payments are held after a restore.
	StoppedByHold
)

// StopKindOf returns the kind of a stop. The state and the API have only its reason, whose beginning therefore never changes.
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

// recordStop stops deposits from an account. If the account is already stopped, it only updates the stop when nonce is
// higher than the recorded one.
func (w depositTxn) recordStop(a *fsmpb.Account, reason string, nonce uint64) {
	since := w.cmd.GetWallMs()
	if old := a.GetStop(); old != nil {
		if nonce <= old.GetNonce() {
			return
		}
		since = old.GetSinceWallMs()
	}
	a = proto.CloneOf(a)
	a.Stop = &fsmpb.Stop{Reason: truncate(reason), Nonce: nonce, SinceWallMs: since}
	mustInsert(w.txn, tableAccounts, a)
	w.record("account.stop", hexName(a.GetAddress()), a.GetStop().GetReason())
}

// addStop stops an account for one more reason. The operator ends all of them with one command, and so must see all. A
// front-run deposit comes first, because the reason's beginning decides what the operator is advised to do.
func (w depositTxn) addStop(a *fsmpb.Account, reason string, nonce uint64) {
	switch earlier := a.GetStop().GetReason(); {
	case strings.Contains(earlier, reason):
		reason = earlier
	case strings.Contains(reason, earlier):
	case StopKindOf(reason) == StoppedByFrontRun:
		reason += "; also: " + earlier
	default:
		reason = earlier + "; also: " + reason
	}
	nonce = max(nonce, a.GetStop().GetNonce())
	a = proto.CloneOf(a)
	a.Stop = nil
	w.recordStop(a, reason, nonce)
}
