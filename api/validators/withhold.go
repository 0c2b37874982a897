package validators

import (
	"cmp"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/refusaltext"
)

var recentlySigned = wire.Reason{
	Code:   reasonRecentlySigned,
	Detail: "the remote signer used these keys in this epoch or the previous one: wait, or request slashing protection",
}

// withheldKeystores returns why a request for keystores cannot succeed now, or nil if it can. It
// runs before any command is proposed. This way, a pod takes no keys, causes no deposit and adds no
// Raft log entries while signing is paused.
func withheldKeystores(view *fsm.View, body allocationBody) *fsm.Refusal {
	if body.Recipient == nil {
		return nil
	}
	if a := body.outlook(view).Held; a != nil && !a.GetRemote() {
		return view.WithholdsKeystores(a)
	}
	if pause := view.FirstPause(fsm.TargetsOfPod(body.pod(), cmp.Or(body.Pool, fsm.DefaultPool))); pause != nil {
		return fsm.RefusePausedKeystores(pause)
	}
	return nil
}

// answerWithheld answers a request whose keystores are withheld. It tells the pod to wait if the
// reason is a pause or a quarantine, which can end without any action by the pod. Other refusals
// are errors.
func answerWithheld(view *fsm.View, body allocationBody, refusal *fsm.Refusal) (httpserver.Answer, error) {
	reason := wire.Reason{Detail: refusaltext.Of(refusal.Detail)}
	switch refusal.Code {
	case fsm.Paused:
		reason.Code = reasonPaused
	case fsm.RanElsewhere:
		reason.Code = reasonQuarantine
	case fsm.StaleFence, fsm.KeyInUse:
		return httpserver.Answer{}, problem.New(problem.OutcomeUnknown,
			"one of the pod's keys has just become unavailable: repeat the request")
	default:
		return httpserver.Answer{}, refusal
	}
	return waitForKeystores(view, body, reason), nil
}

// waitForKeystores answers 202 to a pod that gets no secrets yet, whether it holds its keys or not.
func waitForKeystores(view *fsm.View, body allocationBody, reason wire.Reason) httpserver.Answer {
	p := wire.PendingAllocation{
		ClusterID: view.Meta().GetClusterId(),
		Namespace: body.Namespace,
		Pod:       body.Pod,
		PodUID:    body.PodUID,
		Reason:    reason,
		Since:     time.Now().UTC(),
	}
	if a := view.Allocation(body.Namespace, body.Pod); a.GetPod().GetUid() == body.PodUID {
		p.Held = len(a.GetKeys())
		p.Since = httpserver.Time(a.GetSinceWallMs())
	}
	p.Keys = max(p.Held, body.outlook(view).Keys)
	p.LostKeys = max(0, int(body.Keys)-p.Keys)
	p.Missing = p.Keys - p.Held
	return httpserver.Pending(p, retryAfter(p))
}
