package action

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/page/internal/address"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/format"
)

// MayResume reports whether the caller's limits allow it to end the signing pause of the given
// target.
func MayResume(c access.Caller, view *fsm.View, object string) bool {
	return validators.MayResume(c, view, fsm.ParseTarget(object))
}

func pauseTarget(r Request) (*fsmpb.PauseTarget, wire.PauseTargets, error) {
	t := fsm.ParseTarget(r.Object)
	var named wire.PauseTargets
	switch t.GetScope() {
	case fsmpb.PauseTarget_SCOPE_ALL:
		named.All = true
	case fsmpb.PauseTarget_SCOPE_POOL:
		named.Pools = []string{t.GetName()}
	case fsmpb.PauseTarget_SCOPE_POD:
		named.Pods = []string{t.GetName()}
	case fsmpb.PauseTarget_SCOPE_KEY:
		named.Pubkeys = []string{t.GetName()}
	default:
		return nil, named, problem.New(problem.NotFound, "no such key, pod or pool")
	}
	if !r.Caller.MayPause(r.View, t) {
		return nil, named, r.DenyAccess("this pause")
	}
	return t, named, nil
}

func targetTitle(t *fsmpb.PauseTarget) string {
	switch t.GetScope() {
	case fsmpb.PauseTarget_SCOPE_ALL:
		return "all keys"
	case fsmpb.PauseTarget_SCOPE_KEY:
		return fmt.Sprintf("key %.10s…", t.GetName())
	default:
		return fsm.TargetName(t)
	}
}

func pauseDialog(r Request) (*Dialog, error) {
	t, named, err := pauseTarget(r)
	if err != nil {
		return nil, err
	}
	text := "The remote signer will refuse all further blocks and attestations, and no pod will get keystores. " +
		"The validators miss their duties until you resume."
	keys, pods := validators.PodsWithKeystores(r.View, t)
	if keys > 0 {
		text += fmt.Sprintf(
			" The pause cannot stop %s in keystores: stop the pods that have the keystores, such as %s/%s (UID %s).",
			format.Plural(keys, "key"),
			pods[0].Namespace,
			pods[0].Pod,
			pods[0].PodUID,
		)
	}
	return &Dialog{
		Title:  "Pause signing for " + targetTitle(t),
		Text:   text,
		Button: "Pause signing",
		Reason: true,
		Back:   address.OfTarget(t),
		run: func(form url.Values) error {
			request := wire.PauseRequest{Targets: named, Reason: form.Get("reason")}
			if err := r.Invoke(http.MethodPost, "/v1/signing/pause", request, nil); err != nil {
				return err
			}
			return checkOwnPause(r, t, request.Reason)
		},
	}, nil
}

// checkOwnPause fails if an earlier pause of the target has stayed in place of the caller's.
func checkOwnPause(r Request, t *fsmpb.PauseTarget, reason string) error {
	var earlier *fsmpb.Pause
	view := r.Node().View()
	for p := range view.Pauses() {
		// A caller who is limited to pools pauses a pod once for each of them.
		isOfTarget := p.GetTarget().GetScope() == t.GetScope() && p.GetTarget().GetName() == t.GetName()
		switch {
		case !isOfTarget, !r.Caller.SeesPause(view, p.GetTarget()):
		case p.GetBy() == r.Caller.Name && strings.Contains(p.GetReason(), reason):
			return nil
		case p.GetCause() == fsmpb.Pause_CAUSE_OPERATOR:
			earlier = p
		}
	}
	if earlier == nil {
		return nil
	}
	return problem.New(
		problem.WrongState,
		"signing was already paused for %s, and that pause stays. %s gave this reason: %s",
		targetTitle(t),
		earlier.GetBy(),
		earlier.GetReason(),
	)
}

func unpauseDialog(r Request) (*Dialog, error) {
	t, named, err := pauseTarget(r)
	if err != nil {
		return nil, err
	}
	p := r.View.Pause(t)
	if p == nil {
		return &Dialog{
			Title: "Resume signing for " + targetTitle(t),
			Text:  "There is no such pause. Someone else may have resumed signing already.",
			Back:  address.OfTarget(t),
		}, nil
	}
	d := &Dialog{
		Title:  "Resume signing for " + targetTitle(t),
		Text:   "Paused by " + p.GetBy() + ": " + p.GetReason(),
		Button: "Resume signing",
		Seen:   fmt.Sprint(p.GetCause(), p.GetWallMs()),
		Back:   address.OfTarget(t),
	}
	if p.GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE {
		d.Danger = &Danger{
			Title:  "A key that signs in two places is slashed",
			Name:   fmt.Sprintf("%.10s", t.GetName()),
			Button: d.Button,
			Text: "You confirm that the other validator client is stopped permanently, " +
				"and that its keystores are deleted.",
		}
	}
	d.run = func(url.Values) error {
		return r.Invoke(http.MethodPost, "/v1/signing/resume",
			wire.ResumeRequest{Targets: named, ConfirmStopped: d.Danger != nil}, nil)
	}
	return d, nil
}
