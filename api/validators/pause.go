package validators

import (
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func pauseOf(p *fsmpb.Pause) wire.Pause {
	if p == nil {
		return wire.Pause{}
	}
	word := func(name, prefix string) string {
		return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(name, prefix)), "_", "-")
	}
	return wire.Pause{
		Scope: word(p.GetTarget().GetScope().String(), "SCOPE_"), Name: p.GetTarget().GetName(), Cause: word(p.GetCause().String(), "CAUSE_"),
		Reason: p.GetReason(), By: p.GetBy(), Since: httpserver.Time(p.GetWallMs()),
	}
}

// pauses are those that can stop keys of the caller.
func pauses(c *httpserver.Call, view *fsm.View) wire.Pauses {
	list := wire.Pauses{Pauses: []wire.Pause{}}
	for p := range view.Pauses() {
		t := p.GetTarget()
		switch {
		case !seesPause(c.Caller, view, t):
		case len(list.Pauses) < fsm.MaxPauseTargets:
			list.Pauses = append(list.Pauses, pauseOf(p))
		default:
			list.More++
		}
	}
	return list
}

func seesPause(c access.Caller, view *fsm.View, t *fsmpb.PauseTarget) bool {
	if MayPause(c, view, t) || t.GetScope() == fsmpb.PauseTarget_SCOPE_ALL {
		return true
	}
	k := view.PausedKey(t)
	return k != nil && c.SeesKey(k)
}

func listPauses(c *httpserver.Call) (httpserver.Answer, error) {
	return httpserver.OK(pauses(c, c.View)), nil
}

// MayPause denies keys to callers that are limited to namespaces: the pause would follow a key to its next holder.
func MayPause(c access.Caller, view *fsm.View, t *fsmpb.PauseTarget) bool {
	switch t.GetScope() {
	case fsmpb.PauseTarget_SCOPE_POD:
		namespace, pod, _ := strings.Cut(t.GetName(), "/")
		return c.Sees(namespace, pod)
	case fsmpb.PauseTarget_SCOPE_POOL:
		return c.HasPool(t.GetName())
	case fsmpb.PauseTarget_SCOPE_KEY:
		if k := view.PausedKey(t); k != nil {
			return c.HasPool(view.PoolOf(k))
		}
	default:
	}
	return !c.Limited()
}

func pauseTargets(c *httpserver.Call, named wire.PauseTargets) (targets []*fsmpb.PauseTarget, err error) {
	if named.All {
		targets = append(targets, fsm.AllTarget())
	}
	for _, name := range named.Pools {
		targets = append(targets, fsm.PoolTarget(name))
	}
	for _, name := range named.Pods {
		namespace, pod, _ := strings.Cut(name, "/")
		if namespace == "" || pod == "" {
			return nil, problem.BadField("targets.pods", "%s: expected NAMESPACE/POD", problem.Quote(name))
		}
		targets = append(targets, fsm.PodTarget(&fsmpb.Pod{Namespace: namespace, Name: pod}))
	}
	for i, text := range named.Pubkeys {
		pubkey, err := validator.ParsePublicKey(text)
		if err != nil {
			return nil, problem.BadField("targets.pubkeys", "entry %d is not a public key", i+1)
		}
		targets = append(targets, fsm.KeyTarget(pubkey[:]))
	}
	if len(targets) == 0 || len(targets) > fsm.MaxPauseTargets {
		return nil, problem.BadField("targets", "%d targets: expected 1 to %d", len(targets), fsm.MaxPauseTargets)
	}
	for _, t := range targets {
		if !MayPause(c.Caller, c.Node().View(), t) {
			return nil, c.DenyAccess("the pause of " + problem.Quote(fsm.TargetName(t)))
		}
	}
	return targets, nil
}

func pauseSigning(c *httpserver.Call, body wire.PauseRequest) (httpserver.Answer, error) {
	targets, err := pauseTargets(c, body.Targets)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if strings.TrimSpace(body.Reason) == "" || len(body.Reason) > maxReason {
		return httpserver.Answer{}, problem.BadField("reason", "expected a reason of 1 to %d bytes", maxReason)
	}
	pause := &fsmpb.PauseSigning{Targets: targets, Reason: body.Reason}
	if _, err := c.Propose(&fsmpb.Command{Body: &fsmpb.Command_PauseSigning{PauseSigning: pause}}); err != nil {
		return httpserver.Answer{}, err
	}
	view := c.Node().View()
	answer := pauses(c, view)
	answer.KeystoreKeys, answer.KeystorePods = Unstoppable(view, targets...)
	return httpserver.OK(answer), nil
}

// Unstoppable counts the keys of the targets whose keystores a pod may still use, and names some of these pods.
func Unstoppable(view *fsm.View, targets ...*fsmpb.PauseTarget) (keys int, pods []string) {
	const maxNamed = 20
	named := make(map[string]bool, len(targets))
	for _, t := range targets {
		named[fsm.TargetName(t)] = true
	}
	isNamed := func(t *fsmpb.PauseTarget) bool { return named[fsm.TargetName(t)] }
	for a := range view.Allocations() {
		if a.GetRemote() || a.GetProof() != nil {
			continue
		}
		before := keys
		for _, pubkey := range a.GetKeys() {
			if slices.ContainsFunc(view.TargetsOf(a.GetPod(), view.Key(pubkey)), isNamed) {
				keys++
			}
		}
		if keys > before && len(pods) < maxNamed {
			pods = append(pods, fsm.PodTarget(a.GetPod()).GetName())
		}
	}
	return keys, pods
}

func resumeSigning(c *httpserver.Call, body wire.ResumeRequest) (httpserver.Answer, error) {
	targets, err := pauseTargets(c, body.Targets)
	if err != nil {
		return httpserver.Answer{}, err
	}
	resume := &fsmpb.ResumeSigning{Targets: targets, ConfirmStopped: body.ConfirmStopped}
	if _, err := c.Propose(&fsmpb.Command{Body: &fsmpb.Command_ResumeSigning{ResumeSigning: resume}}); err != nil {
		return httpserver.Answer{}, err
	}
	return httpserver.OK(pauses(c, c.Node().View())), nil
}

// refuseRunningKeys withholds keystores of keys that run elsewhere: no pause could stop the pod.
func refuseRunningKeys(view *fsm.View, pubkeys [][]byte) error {
	for _, pubkey := range pubkeys {
		if p := view.Pause(fsm.KeyTarget(pubkey)); p.GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE {
			return problem.New(problem.WrongState, "no keystores were sent, because key 0x%x %s: stop the other validator client, "+
				"then run keysteward resume --confirm-stopped with this key", pubkey, p.GetReason())
		}
	}
	return nil
}

// showSigning adds the key's pause, and its duties if this node leads.
func (s *Service) showSigning(w *wire.Key, view *fsm.View, k *fsmpb.Key) {
	w.Pause = pauseOf(view.PauseOf(k.GetHolder(), k))
	if s.cfg.KeyDuties == nil || k.GetValidatorStatus() == "" {
		return
	}
	if d, known := s.cfg.KeyDuties(k.GetValidatorIndex()); known {
		w.Duties = wire.KeyDuties{
			Epoch: httpserver.Int(d.Epoch), Counts: wire.DutyCounts(d.Counts), MissedInRow: d.MissedInRow, Why: wire.MissReason(d.Why),
			NextProposal: d.NextProposal,
		}
	}
}
