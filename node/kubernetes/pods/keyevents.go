package pods

import (
	"fmt"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

// keyEvents posts Kubernetes Events about changes of allocations, whatever caused them. It finds
// the changes by comparing the allocations in each iteration of the control loop with those in the
// previous iteration.
//
// A new leader has no previous iteration to compare with. At first it posts only why pods are
// waiting for keys or still hold them, and assumes that the old leader has posted the rest. A
// change that neither leader has posted shows up later, because Events about ongoing states are
// repeated once per eventPeriod.
type keyEvents struct {
	w           *Watcher
	iteration   int
	allocations map[podName]*keyState
	// waiting has the pods that wait for the keys of an earlier pod of the same name.
	waiting map[podName]*keyState
	// unreachable records, by pod UID, when EventKeysHeld was last posted.
	unreachable map[string]int64
}

// keyState is the last seen state of an allocation or request.
type keyState struct {
	iteration int
	uid       string
	keys      int
	fence     uint64
	state     fsmpb.AllocationState
	code      string
	proof     fsmpb.Proof_Kind
	// period says when an Event about this state was last posted (see Watcher.period).
	period int64
}

// reported returns true if an earlier Event still covers the current state: the state has not
// changed, and the Event is not yet due to be repeated.
func (e *keyEvents) reported(previous, current *keyState) bool {
	if previous == nil || previous.uid != current.uid {
		return false
	}
	unchanged := previous.state == current.state && previous.code == current.code && previous.proof == current.proof
	return unchanged && !e.w.isRepeatDue(previous.period)
}

func newKeyEvents(w *Watcher) *keyEvents {
	return &keyEvents{
		w:           w,
		allocations: make(map[podName]*keyState),
		waiting:     make(map[podName]*keyState),
		unreachable: make(map[string]int64),
	}
}

func (e *keyEvents) begin() { e.iteration++ }

// update compares an allocation with its state in the previous iteration, and posts Events about
// the changes.
func (e *keyEvents) update(view *fsm.View, a *fsmpb.Allocation) {
	pod := a.GetPod()
	name := podName{pod.GetNamespace(), pod.GetName()}
	current := &keyState{
		iteration: e.iteration,
		uid:       pod.GetUid(),
		keys:      len(a.GetKeys()),
		fence:     a.GetFence(),
		state:     a.GetState(),
		code:      a.GetCode(),
		proof:     a.GetProof().GetKind(),
		period:    e.w.period(),
	}
	previous := e.allocations[name]
	e.allocations[name] = current
	if previous != nil && previous.uid != current.uid {
		e.postFreed(name, previous)
	}
	if current.state == fsmpb.AllocationState_ALLOCATION_STATE_RESTING {
		e.postWaiting(view, name, current, a)
	}
	if e.iteration == 1 || current.state != fsmpb.AllocationState_ALLOCATION_STATE_RESTING {
		return
	}
	if e.reported(previous, current) {
		current.period = previous.period
		return
	}
	switch {
	case current.proof == fsmpb.Proof_KIND_LEASE_EXPIRED:
		e.post(name, current.uid, true, EventLeaseRanOut, "the lease of %s expired: the keys become free%s. If the "+
			"lease is renewed before then, the pod keeps its keys. Otherwise the pod cannot sign again, and "+
			"you must delete it: %s",
			format.Plural(current.keys, "key"), e.whenFreeText(view, a), deleteCommand(name))
	case current.proof != fsmpb.Proof_KIND_UNSPECIFIED:
		e.post(name, current.uid, false, EventKeysProven,
			"the pod can no longer sign with its %s (%s; proven by %s): they become free%s",
			format.Plural(current.keys, "key"), a.GetProof().GetDetail(), a.GetProof().GetBy(), e.whenFreeText(view, a))
	default:
		e.post(name, current.uid, true, EventKeysRest, "%s quarantined (%s): %s. The quarantine ends with: %s.%s",
			format.Plural(current.keys, "key"), codeOf(a), a.GetDetail(), quarantineEndAdvice(a),
			recoveryAdvice(name, a))
	}
}

func codeOf(a *fsmpb.Allocation) string {
	if a.GetCode() == "" {
		return podproof.CodeReleased
	}
	return a.GetCode()
}

// describeHolder describes the pod of an allocation for use in an Event. It leaves out the expiry
// time of the lease, because each renewal would otherwise change the Event's text and cause a new
// Event.
func describeHolder(a *fsmpb.Allocation) podproof.Holder {
	p := a.GetPod()
	h := podproof.Holder{
		Namespace: p.GetNamespace(),
		Name:      p.GetName(),
		UID:       p.GetUid(),
		Node:      a.GetNode(),
		NodeUID:   a.GetNodeUid(),
	}
	if a.GetLeaseUntilMs() > 0 {
		h.Lease = "unless renewed"
	}
	return h
}

// quarantineEndAdvice returns a text for operators that lists the ways to end the quarantine of an
// allocation's keys.
func quarantineEndAdvice(a *fsmpb.Allocation) string {
	return strings.Join(podproof.EndedBy(codeOf(a), describeHolder(a)), "; or ")
}

// recoveryAdvice returns advice for a pod that may still run although its keys are in quarantine.
// It returns "" for other pods.
func recoveryAdvice(name podName, a *fsmpb.Allocation) string {
	switch codeOf(a) {
	case podproof.CodeReleased, podproof.CodeContainerUnknown, podproof.CodeOtherKubernetes:
		return " If this pod uses a lease, it cannot sign again, and you must delete it: " + deleteCommand(name)
	}
	return ""
}

func deleteCommand(name podName) string {
	return "kubectl delete pod -n " + name.namespace + " " + name.name
}

// whenFreeText returns a phrase that says when the keys become free. The allocation's pod must be
// proven to have stopped.
func (e *keyEvents) whenFreeText(view *fsm.View, a *fsmpb.Allocation) string {
	//nolint:gosec // bounded by the state
	left := time.Duration(a.GetFreeAtMs()-min(a.GetFreeAtMs(), view.Meta().GetClusterTimeMs())) * time.Millisecond
	if left <= 0 {
		return " immediately"
	}
	return fmt.Sprintf(
		" in %v of cluster time, or immediately for the next pod of this name if it imports --slashing-protection",
		left.Round(time.Second))
}

// postWaiting posts an Event on a new pod that is waiting for the keys of an earlier pod with the
// same name.
func (e *keyEvents) postWaiting(view *fsm.View, name podName, current *keyState, a *fsmpb.Allocation) {
	r := view.Request(name.namespace, name.name)
	if !r.GetBlocked() || r.GetPod().GetUid() == current.uid {
		return
	}
	waiter := *current
	waiter.uid = r.GetPod().GetUid()
	previous := e.waiting[name]
	e.waiting[name] = &waiter
	if e.reported(previous, &waiter) {
		waiter.period = previous.period
		return
	}
	if waiter.proof != fsmpb.Proof_KIND_UNSPECIFIED {
		e.post(name, waiter.uid, false, EventKeysWaiting,
			"waiting for %s of the previous pod (UID %s), which can no longer sign: they become free%s",
			format.Plural(waiter.keys, "key"), current.uid, e.whenFreeText(view, a))
		return
	}
	e.post(name, waiter.uid, true, EventKeysWaiting,
		"waiting for %d quarantined keys of the previous pod (UID %s; %s): %s. The quarantine ends with: %s",
		waiter.keys, current.uid, codeOf(a), a.GetDetail(), quarantineEndAdvice(a))
}

// updateTerminating posts an Event if a pod cannot terminate because its Kubernetes node is
// unreachable.
func (e *keyEvents) updateTerminating(a *fsmpb.Allocation, d podproof.Decision) {
	uid := a.GetPod().GetUid()
	if d.Kind != podproof.Terminating || d.Code == "" || a.GetRemote() {
		delete(e.unreachable, uid)
		return
	}
	if period, posted := e.unreachable[uid]; !posted || e.w.isRepeatDue(period) {
		e.unreachable[uid] = e.w.period()
		e.post(podName{a.GetPod().GetNamespace(), a.GetPod().GetName()}, uid, true, EventKeysHeld,
			"the pod keeps its %s (%s): %s. The keys are released by: %s",
			format.Plural(len(a.GetKeys()), "key"), d.Code, d.Detail,
			strings.Join(podproof.EndedBy(d.Code, describeHolder(a)), "; or "))
	}
}

// end is called after each iteration of the control loop. It posts an Event for each allocation
// that no longer exists.
func (e *keyEvents) end(view *fsm.View) {
	for name, previous := range e.allocations {
		if previous.iteration != e.iteration {
			e.postFreed(name, previous)
			delete(e.allocations, name)
			delete(e.unreachable, previous.uid)
		}
	}
	for name := range e.waiting {
		if !view.Request(name.namespace, name.name).GetBlocked() {
			delete(e.waiting, name)
		}
	}
}

func (e *keyEvents) postFreed(name podName, previous *keyState) {
	e.post(name, previous.uid, false, EventKeysFree,
		"%s no longer assigned to this pod: they are free, reassigned or retired",
		format.Count(previous.keys, "key is", "keys are"))
}

func (e *keyEvents) post(name podName, uid string, warning bool, reason, format string, args ...any) {
	e.w.Post(name.namespace, name.name, uid, warning, reason, fmt.Sprintf(format, args...))
}
