package deposits

import (
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/failpoint"
)

// Fault tests kill, pause or disconnect the leader at these points. Release builds ignore them.
const (
	// PointChecked is after the deposits were checked and simulated, and before they are signed.
	PointChecked failpoint.Name = "checked"
	// PointSigned is after the transactions were signed, and before SignDeposits is proposed.
	PointSigned failpoint.Name = "signed"
	// PointLogged is after SignDeposits was applied, and before the transactions are sent.
	PointLogged failpoint.Name = "logged"
	// PointSent is after the execution client responded, and before KIND_SENT is proposed.
	PointSent failpoint.Name = "sent"
	// PointSeenMined is after a receipt was read, and before KIND_MINED is proposed.
	PointSeenMined failpoint.Name = "seen-mined"
	// PointLoggedMined is after KIND_MINED was applied.
	PointLoggedMined failpoint.Name = "logged-mined"
	// PointFinal is after a deposit was proven final, and before KIND_FINAL is proposed.
	PointFinal failpoint.Name = "final"
	// PointReplacementSigned is after a replacement was signed, and before ReplaceDeposit is
	// proposed.
	PointReplacementSigned failpoint.Name = "replacement-signed"
	// PointReplacementLogged is after ReplaceDeposit was applied, and before the replacement is
	// sent.
	PointReplacementLogged failpoint.Name = "replacement-logged"
)

// Failpoints lists the points that every deposit reaches, in order.
func Failpoints() []failpoint.Name {
	return []failpoint.Name{
		PointChecked, PointSigned, PointLogged, PointSent, PointSeenMined, PointLoggedMined, PointFinal,
	}
}

// ReplacementFailpoints lists the points of a replacement transaction.
func ReplacementFailpoints() []failpoint.Name {
	return []failpoint.Name{PointReplacementSigned, PointReplacementLogged}
}

func reachSent(found []*fsmpb.Observation) {
	if failpoint.Enabled && len(found) > 0 {
		failpoint.Reach(PointSent)
	}
}

// reachObserving triggers the failpoints for deposits that were just seen included or finalized on
// the chain. Call it before proposing these observations to Raft.
func reachObserving(found []*fsmpb.Observation) {
	if !failpoint.Enabled {
		return
	}
	if hasObservation(found, fsmpb.Observation_KIND_MINED) {
		failpoint.Reach(PointSeenMined)
	}
	if hasObservation(found, fsmpb.Observation_KIND_FINAL) {
		failpoint.Reach(PointFinal)
	}
}

// reachObserved triggers [PointLoggedMined] if a deposit was seen included in a block. Call it
// after the state machine has applied the observations.
func reachObserved(found []*fsmpb.Observation) {
	if failpoint.Enabled && hasObservation(found, fsmpb.Observation_KIND_MINED) {
		failpoint.Reach(PointLoggedMined)
	}
}

func hasObservation(found []*fsmpb.Observation, kind fsmpb.Observation_Kind) bool {
	for _, o := range found {
		if o.GetKind() == kind {
			return true
		}
	}
	return false
}
