package validators

import (
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
)

// pollStep is what a request for keys did last.
type pollStep int

const (
	// pollArrived is the first step. The caller has just been authorized.
	pollArrived pollStep = iota
	// pollProposed follows a command that granted no keys. The view is up to date, and the poll
	// must wait before the next command.
	pollProposed
	// pollWaited follows a wait. Meanwhile the caller may have lost its access, and this node its
	// leadership.
	pollWaited
)

// allocationPoll is the waiting part of a request for keys, a long poll. It proposes nothing and
// has no secrets.
type allocationPoll struct {
	call     *httpserver.Call
	body     allocationBody
	deadline time.Time
	slot     *httpserver.HoldSlot

	last pollStep
	view *fsm.View
	// reason is the code of the reason for the last wait.
	reason string
	// err is set if the server had no room for another waiting request.
	err error
}

func beginPoll(c *httpserver.Call, body allocationBody, wait time.Duration) *allocationPoll {
	return &allocationPoll{
		call:     c,
		body:     body,
		deadline: time.Now().Add(wait),
		slot:     c.HoldSlot(),
		view:     c.Node().View(),
	}
}

// waitUntilCommandIsDue returns true once the state does not list this request as pending. That is
// the case if the request is new, was withdrawn, or has its keys ready. The result is false if the
// poll ends first.
func (p *allocationPoll) waitUntilCommandIsDue() bool {
	for p.last == pollProposed || p.body.outlook(p.view).IsPending {
		if !p.waitForChange() {
			return false
		}
	}
	return true
}

// waitForChange waits until the state of the request changes. It returns false if the time is up,
// if the caller should learn of a new reason for the wait, or if the server cannot keep the request
// open.
func (p *allocationPoll) waitForChange() (changed bool) {
	left := time.Until(p.deadline)
	if left <= 0 || p.reasonChanged() {
		return false
	}
	changed, p.err = p.slot.Hold(p.call.Context(), p.view.WatchWaiting(p.body.Namespace, p.body.Pod), left)
	p.last = pollWaited
	if p.err != nil || !changed {
		return false
	}
	p.view = p.call.Node().View()
	return true
}

// reasonChanged reports whether the request now waits for a different reason than at the previous
// call. It ignores the reason's text. Generating keys and depositing count as the same reason.
func (p *allocationPoll) reasonChanged() bool {
	current := reasonCode(p.view, p.view.Request(p.body.Namespace, p.body.Pod))
	if current == reasonGenerating {
		current = reasonDepositing
	}
	old := p.reason
	p.reason = current
	return old != "" && old != current
}

// isSuperseded reports whether the request was replaced or withdrawn while this poll waited. The
// poll must not store it again, because its caller may have gone unnoticed, and a later request
// counts. A caller that is still there repeats it.
func (p *allocationPoll) isSuperseded() bool {
	return p.last == pollWaited && p.body.outlook(p.view).Held == nil
}

// admitAgain authorizes the caller again, unless the request has only just arrived.
func (p *allocationPoll) admitAgain() error {
	if p.last == pollArrived {
		return nil
	}
	return p.call.AdmitAgain()
}

// noteCommand is called after a command that granted no keys.
func (p *allocationPoll) noteCommand() {
	p.last = pollProposed
	p.view = p.call.Node().View()
}

// answerWithoutKeys answers 202 with the status of the pod's pending request. Unless a command has
// just shown that the view is up to date, or the server is stopping, it does a linearizable read,
// because this node may have lost its leadership and have stale state.
func (p *allocationPoll) answerWithoutKeys() (httpserver.Answer, error) {
	if p.err != nil {
		return httpserver.Answer{}, p.err
	}
	if p.last != pollProposed && !p.slot.Stopping() {
		if err := p.call.ReadBarrier(); err != nil {
			return httpserver.Answer{}, err
		}
		p.view = p.call.Node().View()
	}
	status := pendingStatus(p.view, &p.call.Caller, p.body)
	return httpserver.Pending(status, retryAfter(status)), nil
}
