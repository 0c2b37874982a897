package fsm

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// replaceStop is [depositTxn.recordStop] before the rule stopsKeepTheirReasons. It keeps only the
// reason with the highest nonce.
func (w depositTxn) replaceStop(a *fsmpb.Account, reason string, nonce uint64) {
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
	w.record(auditaction.AccountStop, hexName(a.GetAddress()), a.GetStop().GetReason())
}

// extendStop is [depositTxn.addStop] before the rule stopsKeepTheirReasons. It cuts off what does
// not fit into one audit record.
func (w depositTxn) extendStop(a *fsmpb.Account, reason string, nonce uint64) {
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
	w.replaceStop(a, reason, nonce)
}
