package conditions

import (
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/pq"
)

// listIzar reports the key's part in consolidations at the Izar fork. The chain skips those whose
// source or target is ending.
func (f Facts) listIzar(report reportFunc) {
	pubkey := f.Key.GetPubkey()
	if f.Phase == Ending || len(pubkey) != fsm.PubkeyLength {
		return
	}
	isSplit := false
	if target := pq.DecidingRequest(f.View, f.View.PQValidator(pubkey)).GetTarget(); len(target) > 0 {
		report(izarSource, "")
		isSplit = f.leavesBehind(f.View.Key(target))
	}
	hasSources := false
	for source := range pq.Sources(f.View, pubkey) {
		hasSources = true
		isSplit = isSplit || f.leavesBehind(source)
		if isSplit || f.Destination == "" {
			break
		}
	}
	if hasSources {
		report(izarTarget, "")
	}
	if isSplit {
		report(izarSplit, "")
	}
}

// leavesBehind reports whether a move of the key ends in another pool than that of its partner,
// which may be nil.
func (f Facts) leavesBehind(partner *fsmpb.Key) bool {
	if f.Destination == "" || partner == nil {
		return false
	}
	return !f.Moving[string(partner.GetPubkey())] && f.View.PoolOf(partner) != f.Destination
}
