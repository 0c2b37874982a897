package history

import (
	"fmt"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"
)

// phase is the state of a pod's allocation.
type phase uint8

const (
	nothing phase = iota
	held
	quarantined
	proven // quarantined with proof of termination, so it can end at any time
)

// podState is the model's state of one pod name. It must be comparable.
type podState struct {
	phase phase
	uid   string
	// fence is the allocation's fencing token if exact is true, and otherwise a lower bound, until
	// the token is observed. Without an allocation, fence is the token of the last allocation.
	fence int64
	exact bool
	keys  string // separated by spaces
	// waiting has the sorted UIDs that may have a pending request. Such a request can be fulfilled
	// at any time; only later reads show that.
	waiting string
	// askedAgain is the last UID that sent a request while its earlier request may have been
	// pending. The earlier request may have been fulfilled unobserved, so that the later request
	// waits for more keys.
	askedAgain string
}

func (n podState) isWaiting(uid string) bool {
	return uid != "" && slices.Contains(strings.Fields(n.waiting), uid)
}

func (n podState) addWaiting(uid string) podState {
	if !n.isWaiting(uid) {
		all := append(strings.Fields(n.waiting), uid)
		slices.Sort(all)
		n.waiting = strings.Join(all, " ")
	}
	return n
}

func (n podState) removeWaiting(uid string) podState {
	all := slices.DeleteFunc(strings.Fields(n.waiting), func(u string) bool { return u == uid })
	n.waiting = strings.Join(all, " ")
	if n.askedAgain == uid {
		n.askedAgain = ""
	}
	return n
}

// step returns whether the result of an operation is possible, and the next state.
func (n podState) step(o Op) (podState, bool) {
	switch o.Kind {
	case Allocate:
		return n.allocate(o)
	case Release:
		return n.release(o)
	case Read:
		return n.read(o)
	case StaleRead: // see CheckReads
	}
	return n, true
}

func (n podState) read(o Op) (podState, bool) {
	if o.Waiting == "" {
		return n.observe(o.Held)
	}
	next, ok := n.observe(o.Held)
	if o.Waiting == n.askedAgain {
		next = next.addWaiting(o.Waiting)
	}
	return next, ok && n.isWaiting(o.Waiting)
}

func (n podState) allocate(o Op) (podState, bool) {
	switch {
	case o.Outcome == Refused:
		return n, true
	case o.Outcome == Unknown || o.Held == nil:
		if n.isWaiting(o.UID) {
			n.askedAgain = o.UID
		}
		return n.addWaiting(o.UID), true
	case o.Held.UID != o.UID || o.Held.Resting:
		return n, false
	}
	n, ok := n.addWaiting(o.UID).observe(o.Held)
	return n.removeWaiting(o.UID), ok
}

// observe checks an observed allocation. Two things can have happened unobserved since the last
// observation: a quarantine with proof has ended, and a request was fulfilled.
func (n podState) observe(h *Holding) (podState, bool) {
	if h == nil {
		ok := n.phase == nothing || n.phase == proven
		n.phase = nothing
		n.uid = ""
		n.keys = ""
		return n, ok
	}
	keys := strings.Join(h.Keys, " ")
	if n.phase != nothing && n.phase == phaseOf(h) && n.uid == h.UID && n.keys == keys && n.matchesFence(h.Fence) {
		n.fence = h.Fence
		n.exact = true
		return n, true
	}
	if h.Resting || h.Fence <= n.fence || !n.isWaiting(h.UID) {
		return n, false
	}
	switch n.phase {
	case nothing, proven: // no previous holder can sign any more
	case held, quarantined: // the same pod can get more keys, or get its keys back
		if n.uid != h.UID || !strings.HasPrefix(keys, n.keys) {
			return n, false
		}
	}
	n = n.removeWaiting(h.UID)
	n.phase = held
	n.uid = h.UID
	n.keys = keys
	n.fence = h.Fence
	n.exact = true
	return n, true
}

func phaseOf(h *Holding) phase {
	switch {
	case h.Proven:
		return proven
	case h.Resting:
		return quarantined
	}
	return held
}

// matchesFence reports whether the allocation can have this fence.
func (n podState) matchesFence(fence int64) bool {
	isKnownFence := n.exact && fence == n.fence
	isPossibleFence := !n.exact && fence >= n.fence
	return isKnownFence || isPossibleFence
}

func (n podState) release(o Op) (podState, bool) {
	fits := n.phase != nothing && n.uid == o.UID && n.matchesFence(o.Fence)
	if o.Fence == 0 {
		fits = n.isWaiting(o.UID)
	}
	switch {
	case o.Outcome == Refused:
		return n, !n.wronglyRejected(o)
	case o.Outcome == Unknown && !fits:
		return n, true
	case !fits:
		return n, false
	}
	n = n.removeWaiting(o.UID)
	if o.Fence == 0 {
		return n, true
	}
	if n.phase == held {
		n.phase = quarantined
		n.fence = o.Fence + 1
		n.exact = false
	} else {
		n.fence = o.Fence
		n.exact = true
	}
	if o.Confirmed {
		n.phase = proven
	}
	return n, true
}

// wronglyRejected reports whether a release should not have been rejected.
func (n podState) wronglyRejected(o Op) bool {
	mine := n.uid == o.UID && (n.phase == held || n.phase == quarantined)
	switch o.Why {
	case NotFound:
		return mine
	case StaleFence:
		return mine && n.exact && n.fence == o.Fence && !n.isWaiting(o.UID)
	}
	return false
}

func (n podState) String() string {
	text := map[phase]string{
		nothing:     "nothing",
		held:        "held",
		quarantined: "resting",
		proven:      "quarantined with proof",
	}[n.phase]
	if n.phase != nothing {
		text += " by " + brief(n.uid)
	}
	about := "fence"
	if !n.exact {
		about = "fence at least"
	}
	text += fmt.Sprintf(", %s %d", about, n.fence)
	if n.waiting != "" {
		text += fmt.Sprintf(", %d may wait", len(strings.Fields(n.waiting)))
	}
	return text
}

// model treats the allocation of each pod name as a register with fence, keys and holder.
var model = porcupine.Model{
	Partition: byPod,
	Init:      func() any { return podState{} },
	Step: func(state, input, _ any) (bool, any) {
		n, ok := state.(podState).step(input.(Op))
		return ok, n
	},
	DescribeOperation: func(input, _ any) string { return input.(Op).String() },
	DescribeState:     func(state any) string { return state.(podState).String() },
}

func byPod(all []porcupine.Operation) [][]porcupine.Operation {
	index := map[string]int{}
	var parts [][]porcupine.Operation
	for _, o := range all {
		pod := o.Input.(Op).Pod
		at, known := index[pod]
		if !known {
			at = len(parts)
			index[pod] = at
			parts = append(parts, nil)
		}
		parts[at] = append(parts[at], o)
	}
	return parts
}
