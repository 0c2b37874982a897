package action

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/page/internal/address"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/format"
)

func releaseDialog(r Request) (*Dialog, error) {
	namespace, pod, _ := strings.Cut(r.Object, "/")
	a := r.View.Allocation(namespace, pod)
	if a == nil || !r.Caller.Sees(namespace, pod) {
		return nil, problem.New(problem.NotFound, "pod %s has no keys", problem.Quote(r.Object))
	}
	keys := format.Plural(len(a.GetKeys()), "key")
	d := &Dialog{
		Title: "Release " + keys + " of " + r.Object,
		Seen:  fmt.Sprint(a.GetPod().GetUid(), " ", a.GetFence()),
		Back:  address.Pod(r.Object),
	}
	d.Danger = &Danger{
		Title: "If this pod still runs, " + format.Plural(len(a.GetKeys()), "validator") + " can be slashed",
		Text: "Another pod would sign with the same keys. " +
			"Slashed validators lose part of their stake and have to exit. This cannot be undone.",
		Name: pod, Button: "Free " + keys,
	}
	d.Text = "The pod with UID " + a.GetPod().GetUid() + " has the keys as files."
	switch {
	case a.GetRemote():
		d.Danger = nil
		d.Button = "Release " + keys
		d.Text = "This pod uses the remote signer, so signing stops at once and there is no risk of slashing. Its " +
			"validators miss duties until another pod gets the keys."
	case r.ReleaseIsProof || a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING:
		d.Text += " You confirm that it is stopped permanently."
	default:
		d.Danger.Optional = true
		d.Button = "Quarantine " + keys
		d.Choices = []Choice{
			{
				Value: "proof",
				Label: "Wait for proof that the pod has stopped",
				Text:  "Until then the keys are quarantined. No risk of slashing.",
			},
			{
				Value: choiceConfirmed,
				Label: "Free the keys without proof",
				Text:  "You confirm that the pod is stopped permanently.",
			},
		}
	}
	d.run = func(form url.Values) error {
		stopped := d.Danger != nil && (!d.Danger.Optional || form.Get("choice") == choiceConfirmed)
		if d.Danger != nil && !stopped {
			d.outcome = "quarantine"
		}
		return r.deleteAllocation(a.GetPod(), a.GetFence(), stopped)
	}
	return d, nil
}

func withdrawDialog(r Request) (*Dialog, error) {
	namespace, pod, _ := strings.Cut(r.Object, "/")
	q := r.View.Request(namespace, pod)
	if q == nil || !r.Caller.Sees(namespace, pod) {
		return nil, problem.New(problem.NotFound, "pod %s has no pending request", problem.Quote(r.Object))
	}
	return &Dialog{
		Title:  "Withdraw the request of " + r.Object,
		Button: "Withdraw request",
		Seen:   q.GetPod().GetUid(),
		Back:   address.Pod(r.Object),
		Text: "No further deposits are signed for this request. Deposits that are already signed continue, " +
			"and their keys become free. A running pod can request keys again.",
		run: func(url.Values) error { return r.deleteAllocation(q.GetPod(), 0, false) },
	}, nil
}

func (r Request) deleteAllocation(p *fsmpb.Pod, fence uint64, stopped bool) error {
	query := url.Values{
		"podUid":         {p.GetUid()},
		"fence":          {strconv.FormatUint(fence, 10)},
		"confirmStopped": {strconv.FormatBool(stopped)},
	}
	path := "/v1/allocations/" + url.PathEscape(p.GetNamespace()) + "/" + url.PathEscape(p.GetName())
	return r.Invoke(http.MethodDelete, path+"?"+query.Encode(), nil, nil)
}
