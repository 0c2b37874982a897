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
	// PendingGwei is the sum of the queued partial withdrawals, of which the last is paid from
	// LastPendingEpoch on.
	PendingGwei, LastPendingEpoch uint64
	IncomingGwei                  uint64
	// IncomingUnknown and WithdrawalsUnknown say why a queue of the beacon chain was not read.
	IncomingUnknown, WithdrawalsUnknown string

	// Destination is the pool to which the key would move or return. PodFollows is set if its
	// holder would move with it.
	Destination string
	PodFollows  bool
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

// reportFunc receives a condition with a detail for its sentence. It can receive one condition with
// several details.
type reportFunc func(c condition, detail string)

// list reports all conditions of the key.
func (f Facts) list(has reportFunc) {
	f.listPhase(has)
	f.listPending(has)
	if f.Key == nil {
		return
	}
	f.listState(has)
	f.listPauses(has)
	if f.Destination != "" {
		f.listMove(has)
	}
}

func (f Facts) listPhase(has reportFunc) {
	switch {
	case strings.HasSuffix(f.Status, "_slashed"):
		has(slashed, f.Status)
	case f.Phase == Ending:
		has(ending, f.Status)
	case f.Phase == Pending:
		has(inactive, f.Status)
	case f.ExitWait != "":
		has(recent, f.ExitWait)
	}
	if f.Phase == Active || f.Status == "active_exiting" {
		has(active, "")
	}
}

func (f Facts) listPending(has reportFunc) {
	if fsm.EndsValidator(f.Open.GetOperation()) {
		has(exitRequested, f.Open.GetId())
	}
	switch {
	case f.PendingGwei > 0:
		has(withdrawing, fmt.Sprintf("of %d gwei is pending: wait until it is paid, in epoch %d or later",
			f.PendingGwei, f.LastPendingEpoch))
	case f.Open.GetOperation().GetKind() == fsmpb.StakeOperation_KIND_WITHDRAWAL:
		has(withdrawing, f.Open.GetId()+" is pending: wait until it is paid")
	}
	if f.IncomingGwei > 0 {
		has(incoming, "")
	}
	if f.IncomingUnknown != "" {
		has(incomingUnknown, f.IncomingUnknown)
	}
	if f.WithdrawalsUnknown != "" {
		has(withdrawalsUnknown, f.WithdrawalsUnknown)
	}
}

func (f Facts) listState(has reportFunc) {
	k := f.Key
	switch k.GetState() {
	case fsmpb.KeyState_KEY_STATE_GENERATED, fsmpb.KeyState_KEY_STATE_FREE:
	case fsmpb.KeyState_KEY_STATE_OFFERED:
		has(offered, "")
	case fsmpb.KeyState_KEY_STATE_DEPOSITING:
		has(depositing, "")
	case fsmpb.KeyState_KEY_STATE_SHARED:
		has(shared, f.View.PoolOf(k))
	case fsmpb.KeyState_KEY_STATE_RESTING:
		has(quarantined, "")
	case fsmpb.KeyState_KEY_STATE_HELD:
		if f.View.IsWithSigner(k) {
			has(withSigner, k.GetHolder().FullName())
		} else {
			has(inKeystore, k.GetHolder().FullName())
		}
	case fsmpb.KeyState_KEY_STATE_RETIRED:
		has(retirementOf(k), RetiredReason(k))
		if k.GetRetiredReason() == fsm.RetiredOperator && k.GetAdopted() != nil && !fsm.IsOfferedIndex(k) {
			has(retiredAdopted, "")
		}
	}
	if k.GetImported() && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED {
		has(imported, "")
	}
	if f.Phase != Ending && f.View.SubmittedExit(k.GetPubkey()) != nil {
		has(exitSubmitted, "")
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

func (f Facts) listPauses(has reportFunc) {
	if fsm.IsContradicted(f.Key) {
		has(runsElsewhere, "")
	}
	if f.Destination == "" && f.View.PauseOf(f.Key.GetHolder(), f.Key) == nil {
		return
	}
	pool := cmp.Or(f.Destination, f.View.PoolOf(f.Key))
	targets := append(fsm.TargetsOfPod(f.Key.GetHolder(), pool), fsm.KeyTarget(f.Key.GetPubkey()))
	for _, p := range f.pausesOf(targets) {
		switch {
		case p.GetBlock() == fsmpb.Pause_BLOCK_RETIRED_IN_POD:
			has(inFormerPod, p.GetReason())
		case p.GetBlock() != fsmpb.Pause_BLOCK_UNSPECIFIED:
			has(blockedByRestore, p.GetReason())
		case p.GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE:
			has(runsElsewhere, "")
		case p.GetTarget().GetScope() == fsmpb.PauseTarget_SCOPE_KEY:
			has(paused, "by "+p.GetBy()+": "+p.GetReason())
		default:
			has(paused, fsm.TargetName(p.GetTarget())+", by "+p.GetBy()+": "+p.GetReason())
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

func (f Facts) listMove(has reportFunc) {
	holder := f.Key.GetHolder()
	nextHolder := holder
	switch {
	case holder == nil:
	case !f.PodFollows:
		has(podLoses, holder.FullName())
		nextHolder = nil
	case f.View.Pool(f.Destination).GetSettings().GetCopies() > 0:
		has(podFollowsIntoShared, holder.FullName())
	default:
		has(podFollows, holder.FullName())
	}
	before := f.pausesOf(fsm.TargetsOfPod(holder, f.View.PoolOf(f.Key)))
	after := f.pausesOf(fsm.TargetsOfPod(nextHolder, f.Destination))
	for _, p := range before {
		if !slices.Contains(after, p) {
			has(leavesPause, fsm.TargetName(p.GetTarget()))
		}
	}
	for _, p := range after {
		if !slices.Contains(before, p) {
			has(entersPause, fsm.TargetName(p.GetTarget()))
		}
	}
}
