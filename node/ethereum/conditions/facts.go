package conditions

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Phase is a part of a validator's life. The zero value means that no beacon node has reported it.
type Phase int

// These are the phases.
const (
	Pending Phase = iota + 1
	Active
	Ending
)

// PhaseOf returns the phase for a status of the Beacon API. An unknown status counts as [Ending],
// which allows the least.
func PhaseOf(status string) Phase {
	switch {
	case status == "":
		return 0
	case strings.HasPrefix(status, "pending_"):
		return Pending
	case status == "active_ongoing":
		return Active
	}
	return Ending
}

// Facts is what is known about a key. A zero field adds no condition.
type Facts struct {
	// View is needed if Key is set.
	View *fsm.View
	Key  *fsmpb.Key
	// Open is the cluster's unfinished stake change for the validator.
	Open *fsmpb.StakeChange

	Phase  Phase
	Status string
	// ExitWait says how long a recently activated validator must wait before it can exit.
	ExitWait string
	// PendingGwei is the sum of the queued partial withdrawals. The last of them becomes payable in
	// LastPendingEpoch.
	PendingGwei, LastPendingEpoch uint64
	IncomingGwei                  uint64
	// IncomingUnknown and WithdrawalsUnknown say why a queue of the beacon chain was not read.
	IncomingUnknown, WithdrawalsUnknown string

	// Destination is the pool to which the key would move or return. PodFollows is set if its
	// holder would move with it.
	Destination string
	PodFollows  bool
	// OtherOwner is the validator's withdrawal address, if [Owners.RightPool] finds that the key
	// does not belong in the pool that it enters.
	OtherOwner string
	// IsOwnerUnchecked means that no beacon node has answered for that check.
	IsOwnerUnchecked bool
	// Moving has the raw public keys of all keys that would move together.
	Moving map[string]bool
}

// Recorded returns the facts that the cluster's state has about a key.
func Recorded(view *fsm.View, k *fsmpb.Key) Facts {
	status := k.GetValidatorStatus()
	return Facts{
		View:   view,
		Key:    k,
		Open:   view.OpenStakeChangeOf(k.GetPubkey()),
		Phase:  PhaseOf(status),
		Status: status,
	}
}

// reportFunc receives a condition with a detail for its [sentence]. It can receive one condition
// with several details.
type reportFunc func(c condition, detail string)

// list reports all conditions of the key.
func (f Facts) list(report reportFunc) {
	f.listPhase(report)
	f.listPending(report)
	if f.Key == nil {
		return
	}
	f.listState(report)
	f.listSecret(report)
	f.listPauses(report)
	f.listIzar(report)
	if f.IsOwnerUnchecked {
		report(ownerUnchecked, "")
	}
	if f.OtherOwner != "" {
		report(otherOwner, f.OtherOwner)
	}
	if f.Destination != "" {
		f.listMove(report)
	}
}

func (f Facts) listPhase(report reportFunc) {
	switch {
	case strings.HasSuffix(f.Status, "_slashed"):
		report(slashed, f.Status)
	case f.Phase == Ending:
		report(ending, f.Status)
	case f.Phase == Pending:
		report(inactive, f.Status)
	case f.ExitWait != "":
		report(recent, f.ExitWait)
	}
	if f.Phase == Active || f.Status == "active_exiting" {
		report(active, "")
	}
}

func (f Facts) listPending(report reportFunc) {
	if fsm.EndsValidator(f.Open.GetOperation()) {
		report(exitRequested, f.Open.GetId())
	}
	switch {
	case f.PendingGwei > 0:
		report(withdrawing, fmt.Sprintf("of %d gwei is pending: wait until it is paid, in epoch %d or later",
			f.PendingGwei, f.LastPendingEpoch))
	case f.Open.GetOperation().GetKind() == fsmpb.StakeOperation_KIND_WITHDRAWAL:
		report(withdrawing, f.Open.GetId()+" is pending: wait until it is paid")
	}
	if f.IncomingGwei > 0 {
		report(incoming, "")
	}
	if f.IncomingUnknown != "" {
		report(incomingUnknown, f.IncomingUnknown)
	}
	if f.WithdrawalsUnknown != "" {
		report(withdrawalsUnknown, f.WithdrawalsUnknown)
	}
}

func (f Facts) listState(report reportFunc) {
	k := f.Key
	switch k.GetState() {
	case fsmpb.KeyState_KEY_STATE_GENERATED, fsmpb.KeyState_KEY_STATE_FREE:
	case fsmpb.KeyState_KEY_STATE_OFFERED:
		report(offered, "")
	case fsmpb.KeyState_KEY_STATE_DEPOSITING:
		report(depositing, "")
	case fsmpb.KeyState_KEY_STATE_SHARED:
		report(shared, f.View.PoolOf(k))
	case fsmpb.KeyState_KEY_STATE_RESTING:
		report(quarantined, "")
	case fsmpb.KeyState_KEY_STATE_HELD:
		if f.View.IsWithSigner(k) {
			report(withSigner, k.GetHolder().FullName())
		} else {
			report(inKeystore, k.GetHolder().FullName())
		}
	case fsmpb.KeyState_KEY_STATE_RETIRED:
		report(retirementOf(k), RetiredReason(k))
		if k.GetRetiredReason() == fsm.RetiredOperator && k.GetAdopted() != nil && !fsm.IsOfferedIndex(k) {
			report(retiredAdopted, "")
		}
	}
	if k.GetImported() && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED {
		report(imported, "")
	}
	if f.Phase != Ending && f.View.SubmittedExit(k.GetPubkey()) != nil {
		report(exitSubmitted, "")
	}
}

// listSecret reports whether the cluster has a secret of the key's own, and what still needs it.
func (f Facts) listSecret(report reportFunc) {
	k := f.Key
	if f.View.RestoreOpen() {
		report(restoreOpen, "")
	}
	if fsm.IsErased(k) {
		report(erased, "")
	}
	pqKeys := f.View.PQKeysToExport(k.GetPubkey())
	if len(pqKeys) > 0 {
		report(postQuantum, "")
	}
	if slices.ContainsFunc(pqKeys, f.View.MayLackLeaves) {
		report(leavesUnknown, "")
	}
	switch {
	case !f.View.HadOwnSecret(k):
		report(derived, "")
	case !f.View.HasOwnSecret(k), fsm.IsWithdrawn(k):
	case f.View.AwaitsExit(k):
		report(exitAwaited, "")
	case k.GetRetiredReason() == fsm.RetiredExported && f.View.HasUnexportedSeed(k):
		report(seedUnexported, "")
	case k.GetRetiredReason() == fsm.RetiredExported:
		report(copyUnconfirmed, "")
	case k.GetRetiredReason() != "":
		report(onlyCopyRetired, "")
	default:
		report(onlyCopy, "")
	}
}

// RetiredReason returns the reason to show for a key's retirement. A leader before version 0.8.0
// records "withdrawn" once a withdrawal is possible, although a validator with BLS credentials
// keeps its balance.
func RetiredReason(k *fsmpb.Key) string {
	if k.GetRetiredReason() == fsm.RetiredWithdrawn && k.GetValidatorStatus() == "withdrawal_possible" {
		return fsm.RetiredExited
	}
	return k.GetRetiredReason()
}

func retirementOf(k *fsmpb.Key) condition {
	switch k.GetRetiredReason() {
	case fsm.RetiredExported:
		return exported
	case fsm.RetiredForeign:
		return foreign
	}
	return retired
}

func (f Facts) listPauses(report reportFunc) {
	if fsm.IsContradicted(f.Key) {
		report(runsElsewhere, "")
	}
	if f.Destination == "" && f.View.PauseOf(f.Key.GetHolder(), f.Key) == nil {
		return
	}
	pool := cmp.Or(f.Destination, f.View.PoolOf(f.Key))
	targets := append(fsm.TargetsOfPod(f.Key.GetHolder(), pool), fsm.KeyTarget(f.Key.GetPubkey()))
	for _, p := range f.pausesOf(targets) {
		switch {
		case p.GetBlock() == fsmpb.Pause_BLOCK_RETIRED_IN_POD:
			report(inFormerPod, p.GetReason())
		case p.GetBlock() != fsmpb.Pause_BLOCK_UNSPECIFIED:
			report(blockedByRestore, p.GetReason())
		case p.GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE:
			report(runsElsewhere, "")
		case p.GetTarget().GetScope() == fsmpb.PauseTarget_SCOPE_KEY:
			report(paused, "by "+p.GetBy()+": "+p.GetReason())
		default:
			report(paused, fsm.TargetName(p.GetTarget())+", by "+p.GetBy()+": "+p.GetReason())
		}
	}
}

func (f Facts) pausesOf(targets []*fsmpb.PauseTarget) (pauses []*fsmpb.Pause) {
	for _, t := range targets {
		if p := f.View.Pause(t); p != nil {
			pauses = append(pauses, p)
		}
	}
	return pauses
}

func (f Facts) listMove(report reportFunc) {
	holder := f.Key.GetHolder()
	nextHolder := holder
	switch {
	case holder == nil:
	case !f.PodFollows:
		report(podLoses, holder.FullName())
		nextHolder = nil
	case f.View.Pool(f.Destination).GetSettings().GetCopies() > 0:
		report(podFollowsIntoShared, holder.FullName())
	default:
		report(podFollows, holder.FullName())
	}
	before := f.pausesOf(fsm.TargetsOfPod(holder, f.View.PoolOf(f.Key)))
	after := f.pausesOf(fsm.TargetsOfPod(nextHolder, f.Destination))
	for _, p := range before {
		if !slices.Contains(after, p) {
			report(leavesPause, fsm.TargetName(p.GetTarget()))
		}
	}
	for _, p := range after {
		if !slices.Contains(before, p) {
			report(entersPause, fsm.TargetName(p.GetTarget()))
		}
	}
}
