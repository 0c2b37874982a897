package validators

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/depositwait"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/node/ethereum/izar"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/format"
)

// These are the reasons why a request is pending, besides the codes of [fsmpb.DepositStatus].
const (
	reasonOtherUID    = "other-uid"
	reasonSeedMissing = "seed-missing"
	reasonGenerating  = "generating"
	reasonDepositing  = "depositing"
	reasonQuarantine  = "quarantine"
	reasonPoolEmpty   = "pool-empty"
	reasonPaused      = "paused"

	reasonAdoptedKeys    = string(waiting.AdoptedKeys)
	reasonRecentlySigned = "recently-signed"
	reasonNextSlot       = "next-slot"
	reasonClocksDiffer   = "clocks-differ"
)

const awaitedImports = "; imported keys are also awaited, until " + untilConfirmed

// pendingStatus describes a pending request.
func pendingStatus(view *fsm.View, c *access.Caller, body allocationBody) wire.PendingAllocation {
	r := view.Request(body.Namespace, body.Pod)
	if r.GetPod().GetUid() != body.PodUID {
		return supersededStatus(view, body, r)
	}
	p := PendingOf(view, c, r)
	waitsForIzar := body.command.GetAllocate().GetAcceptsFewer() || body.command.GetAllocateToSigner().GetAcceptsFewer()
	comesFirst := slices.Contains([]string{reasonOtherUID, reasonPaused, reasonAdoptedKeys}, p.Reason.Code)
	if waitsForIzar && view.NeedsDeposit(r) && !comesFirst {
		// The deposit status names any other obstacle first, but this one outlasts them.
		detail := "no keys are bought, because " + izar.Explain(view) + keptKeysText(view, r)
		if view.AwaitsConfirmation(r) {
			detail += awaitedImports
		}
		p.Reason = wire.Reason{Code: string(waiting.BeforeIzar), Detail: detail, Since: p.Since}
		return p
	}
	return p
}

// PendingOf converts a stored request for keys to the form in which the API shows it to the caller.
func PendingOf(view *fsm.View, c *access.Caller, r *fsmpb.Request) wire.PendingAllocation {
	pod := r.GetPod()
	p := wire.PendingAllocation{
		ClusterID: view.Meta().GetClusterId(),
		Namespace: pod.GetNamespace(), Pod: pod.GetName(), PodUID: pod.GetUid(),
		Keys: int(r.GetKeys()), Since: httpserver.Time(r.GetSinceWallMs()),
		LostKeys: int(view.LostKeysOf(pod, r.GetPool()).GetCount()),
	}
	a := view.Allocation(pod.GetNamespace(), pod.GetName())
	if a.GetPod().GetUid() == pod.GetUid() {
		p.Held = len(a.GetKeys())
	}
	deposits := make(map[fsmpb.DepositState]int)
	for _, pubkey := range r.GetReserved() {
		switch view.Key(pubkey).GetState() { //nolint:exhaustive // others are not ready yet
		case fsmpb.KeyState_KEY_STATE_FREE:
			p.Ready++
		case fsmpb.KeyState_KEY_STATE_DEPOSITING:
			p.Depositing++
			deposits[view.Deposit(pubkey).GetState()]++
		}
	}
	open, _ := view.FormerKeysFor(r)
	p.Ready += open
	p.Missing = max(0, p.Keys-p.Held-p.Ready-p.Depositing)
	p.Reason = reasonFor(view, c, r, a, p, deposits)
	p.Reason.Detail += keptKeysText(view, r)
	if p.Reason.Code != reasonQuarantine && view.AwaitsConfirmation(r) {
		p.Reason.Detail += awaitedImports
	}
	return p
}

func keptKeysText(view *fsm.View, r *fsmpb.Request) string {
	_, kept := view.FormerKeysFor(r)
	if kept == 0 {
		return ""
	}
	return fmt.Sprintf("; %s kept for 15 minutes after a release, because the pod may return",
		format.Plural(kept, "free key"))
}

// supersededStatus describes a request that disappeared from the state before it could be answered.
// Either it was withdrawn, or a pod with the same name and another UID replaced it.
func supersededStatus(view *fsm.View, body allocationBody, r *fsmpb.Request) wire.PendingAllocation {
	p := wire.PendingAllocation{
		ClusterID: view.Meta().GetClusterId(),
		Namespace: body.Namespace, Pod: body.Pod, PodUID: body.PodUID,
		Keys: int(body.Keys), Missing: int(body.Keys), Since: httpserver.Time(r.GetSinceWallMs()),
	}
	p.Reason = wire.Reason{Code: reasonGenerating, Detail: "the request was withdrawn: repeat it"}
	if r != nil {
		p.Reason = wire.Reason{
			Code: reasonOtherUID,
			Detail: fmt.Sprintf("another pod with this name (UID %s) has requested keys: "+
				"repeat the request if your pod is newer",
				r.GetPod().GetUid()),
		}
	}
	return p
}

// reasonCode returns why a request is pending. Of several reasons, it returns the one that must be
// resolved first.
func reasonCode(view *fsm.View, r *fsmpb.Request) string {
	open, _ := view.FormerKeysFor(r)
	lacks := len(r.GetReserved())+open < int(r.GetWant())
	status := view.DepositStatus().GetCode()
	if status == string(waiting.BeforeIzar) && !view.NeedsDeposit(r) {
		status = "" // That reason lasts for weeks, and signed deposits continue.
	}
	if status == reasonAdoptedKeys {
		status = "" // It may concern only other pools.
	}
	heldBack := view.AdoptionHold(r.GetPool()) != fsm.NoAdoptionHold && view.NeedsDeposit(r)
	switch {
	case r.GetBlocked():
		return reasonOtherUID
	case heldBack && status != string(waiting.Stopped):
		return reasonAdoptedKeys
	case lacks && int(r.GetReady()) == len(r.GetReserved()) && view.AwaitedPause(r.GetPool()) != nil:
		return reasonPaused
	case lacks && int(r.GetReady()) == len(r.GetReserved()) && view.AwaitsConfirmation(r) && view.IsCovered(r):
		return reasonQuarantine
	case lacks && !view.MayPayFor(r.GetPool()) && int(r.GetReady()) == len(r.GetReserved()):
		return reasonPoolEmpty
	case lacks && view.Shortfall() == 0 && (status == "" || int(r.GetReady()) == len(r.GetReserved())):
		return reasonQuarantine
	case lacks && view.Secret(fsm.SecretSeed) == nil:
		return reasonSeedMissing
	// Ignore the reported status "seed-missing", because an earlier case has checked directly
	// whether the seed exists.
	case status != "" && status != reasonSeedMissing:
		return status
	case lacks:
		return reasonGenerating
	}
	return reasonDepositing
}

func reasonFor(
	view *fsm.View,
	c *access.Caller,
	r *fsmpb.Request,
	a *fsmpb.Allocation,
	p wire.PendingAllocation,
	deposits map[fsmpb.DepositState]int,
) wire.Reason {
	reason := wire.Reason{Code: reasonCode(view, r)}
	switch reason.Code {
	case reasonOtherUID:
		reason.Since = httpserver.Time(a.GetSinceWallMs())
		reason.Detail = otherUIDText(view.Meta(), a)
	case reasonQuarantine:
		reason.Detail = fmt.Sprintf("waiting for %s in quarantine instead of paying for new ones, until %s",
			format.Plural(p.Missing, "key"), endOfQuarantine(view, r))
	case reasonPaused:
		pause := view.AwaitedPause(r.GetPool())
		reason.Since = httpserver.Time(pause.GetWallMs())
		reason.Detail = "waiting for a paused key instead of paying for a new one: " +
			refusaltext.Of(fsm.RefusePausedKeystores(pause).Detail)
	case reasonPoolEmpty:
		reason.Detail = fmt.Sprintf("pool %s lacks %s: %s",
			view.PoolName(r.GetPool()), format.Plural(p.Missing, "free key"),
			whyUnpaid(view, view.PoolByID(r.GetPool())))
	case reasonAdoptedKeys:
		reason.Detail = waiting.ForAdoptedKeys(view.AdoptionHold(r.GetPool())).Detail
	case reasonSeedMissing:
		reason.Detail = "the cluster has no seed: run keysteward init"
	case reasonGenerating:
		reason.Detail = "generating " + format.Plural(p.Missing, "key")
	case reasonDepositing:
		reason.Detail = fmt.Sprintf(
			"%s pending: %d planned, %d signed, %d sent, %d included but not finalized",
			format.Plural(p.Depositing, "deposit"),
			deposits[fsmpb.DepositState_DEPOSIT_STATE_PLANNED], deposits[fsmpb.DepositState_DEPOSIT_STATE_SIGNED],
			deposits[fsmpb.DepositState_DEPOSIT_STATE_SENT], deposits[fsmpb.DepositState_DEPOSIT_STATE_MINED],
		)
	default:
		reason = depositwait.Reason(view, c)
	}
	return reason
}

const untilConfirmed = "an operator confirms that their old validator has stopped: " +
	"once it has, run keysteward keys confirm-stopped"

// endOfQuarantine says when the keys that a request waits for become free, in words that can follow
// "until".
func endOfQuarantine(view *fsm.View, r *fsmpb.Request) string {
	const maxNamed = 5
	var named []string
	for k := range view.AwaitedSinceRestore(r.GetPool()) {
		if len(named) == maxNamed {
			named = append(named, "and more")
			break
		}
		named = append(named, httpserver.Hex(k.GetPubkey()))
	}
	if len(named) > 0 {
		return "an operator confirms or retires the keys that have been in quarantine since the restore (" +
			strings.Join(named, ", ") + "): see keysteward restore status"
	}
	if view.AwaitsConfirmation(r) {
		return untilConfirmed
	}
	for range view.AwaitedImports(r.GetPool()) {
		return "the deposits of the imported keys are found"
	}
	end := cmp.Or(httpserver.EndOfWait(view, view.DueFor(r)), time.Now())
	return "about " + end.UTC().Format("2006-01-02 15:04:05 UTC")
}

func whyUnpaid(view *fsm.View, pool *fsmpb.Pool) string {
	switch s := pool.GetSettings(); {
	case view.IsAfterIzar():
		return validator.IzarEnd + ", so the pod starts with the keys that there are, " +
			"once no other pod's keys are expected"
	case s.GetExternal():
		return "another party pays for them; see keysteward keys generate"
	case s.GetMaxKeys() > 0 && pool.GetCounted() >= uint64(s.GetMaxKeys()):
		return fmt.Sprintf("it has reached its spec.maxKeys of %d", s.GetMaxKeys())
	}
	return "nothing is paid until an admin moves the adopted keys to a pool with keysteward keys move"
}

func otherUIDText(m *fsmpb.Meta, a *fsmpb.Allocation) string {
	if a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING {
		return fmt.Sprintf("the keys of this pod's earlier UID %s are quarantined until %s",
			a.GetPod().GetUid(), RestsUntil(m, a))
	}
	return fmt.Sprintf("this pod's earlier UID %s still holds %s: release them first",
		a.GetPod().GetUid(), format.Plural(len(a.GetKeys()), "key"))
}

// retryAfter returns how long the client should wait before it asks again. The wait is longer if
// the request is blocked by something that needs an operator or takes a long time.
func retryAfter(p wire.PendingAllocation) time.Duration {
	switch p.Reason.Code {
	case reasonGenerating, reasonDepositing, reasonOtherUID, reasonNextSlot:
		return time.Second
	}
	return 5 * time.Second
}
