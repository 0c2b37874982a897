package validators

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

func pauseOf(p *fsmpb.Pause) wire.Pause {
	if p == nil {
		return wire.Pause{}
	}
	enumLabel := func(name, prefix string) string {
		return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(name, prefix)), "_", "-")
	}
	return wire.Pause{
		Scope:  enumLabel(p.GetTarget().GetScope().String(), "SCOPE_"),
		Name:   p.GetTarget().GetName(),
		Cause:  enumLabel(p.GetCause().String(), "CAUSE_"),
		Pool:   p.GetTarget().GetPool(),
		Reason: p.GetReason(),
		By:     p.GetBy(),
		Since:  httpserver.Time(p.GetWallMs()),
	}
}

// visiblePauses lists the signing pauses that can affect the caller's keys.
func visiblePauses(c *httpserver.Call, view *fsm.View) wire.Pauses {
	list := wire.Pauses{Pauses: []wire.Pause{}}
	for p := range view.Pauses() {
		t := p.GetTarget()
		switch {
		case !c.Caller.SeesPause(view, t):
		case len(list.Pauses) < fsm.MaxPauseTargets:
			list.Pauses = append(list.Pauses, pauseOf(p))
		default:
			list.More++
		}
	}
	return list
}

func listPauses(c *httpserver.Call) (httpserver.Answer, error) {
	return httpserver.OK(visiblePauses(c, c.View)), nil
}

func pauseTargets(named wire.PauseTargets) (targets []*fsmpb.PauseTarget, err error) {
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
	return targets, nil
}

// maxPausedNames limits the bytes of pod names in one request of a caller with limits. Audit
// records contain these names, so long ones could push the other records out of the log.
const maxPausedNames = 64 << 10

func checkPodNames(c access.Caller, targets []*fsmpb.PauseTarget) error {
	size := 0
	for _, t := range targets {
		if t.GetScope() == fsmpb.PauseTarget_SCOPE_POD {
			size += len(t.GetName()) + len(t.GetPool())
		}
	}
	if size <= maxPausedNames || !c.Limited() {
		return nil
	}
	return problem.BadField("targets.pods",
		"the pod names total %d bytes, but a caller with limited access may send at most %d: divide the pods among "+
			"several requests", size, maxPausedNames)
}

func denyPause(c *httpserver.Call, t *fsmpb.PauseTarget) error {
	return c.DenyAccess("the pause of " + problem.Quote(fsm.TargetName(t)))
}

// limitsPodPauses reports whether this caller's pause of a pod must be restricted to keys in the
// caller's own pools. A pause is tied to the pod's name, so it also applies to later pods with that
// name. Without the restriction, it could stop a later pod that signs with another owner's keys.
func limitsPodPauses(c access.Caller) bool { return len(c.Pools) > 0 }

// targetsToPause returns the targets for a pause command, after checking the caller's access to the
// named ones. If the caller is limited to pools, each named pod becomes one target per pool that
// the pod uses.
func targetsToPause(c *httpserver.Call, named []*fsmpb.PauseTarget) (targets []*fsmpb.PauseTarget, err error) {
	view := c.Node().View()
	for _, t := range named {
		if !c.Caller.MayPause(view, t) {
			return nil, denyPause(c, t)
		}
		if t.GetScope() != fsmpb.PauseTarget_SCOPE_POD || !limitsPodPauses(c.Caller) {
			targets = append(targets, t)
			continue
		}
		namespace, name, _ := strings.Cut(t.GetName(), "/")
		for _, pool := range slices.Compact(view.PoolsOfPod(namespace, name)) {
			targets = append(targets, fsm.PodInPoolTarget(&fsmpb.Pod{Namespace: namespace, Name: name}, pool))
		}
	}
	return targets, checkPodNames(c.Caller, targets)
}

// MayResume reports whether the caller can end the pause of exactly this target.
func MayResume(c access.Caller, view *fsm.View, t *fsmpb.PauseTarget) bool {
	inEveryPool := t.GetScope() == fsmpb.PauseTarget_SCOPE_POD && t.GetPool() == ""
	return c.MayPause(view, t) && (!inEveryPool || !limitsPodPauses(c))
}

// targetsToResume converts the targets that the caller has named into the targets of a resume
// command, and checks the caller's access to them. A pod can be paused separately for each pool. So
// a pod's name expands to all pauses of that pod that the caller may end.
func targetsToResume(c *httpserver.Call, named []*fsmpb.PauseTarget) (targets []*fsmpb.PauseTarget, err error) {
	view := c.Node().View()
	inPools := make(map[string][]*fsmpb.PauseTarget)
	for p := range view.Pauses() {
		if t := p.GetTarget(); t.GetPool() != "" && MayResume(c.Caller, view, t) {
			inPools[t.GetName()] = append(inPools[t.GetName()], t)
		}
	}
	for _, t := range named {
		targets = append(targets, inPools[t.GetName()]...)
		switch {
		case MayResume(c.Caller, view, t):
			targets = append(targets, t)
		case len(inPools[t.GetName()]) > 0: // Only the pod's pauses in the caller's pools end.
		case !c.Caller.MayPause(view, t), view.Pause(t) != nil:
			return nil, denyPause(c, t)
		}
	}
	return targets, checkPodNames(c.Caller, targets)
}

func pauseSigning(c *httpserver.Call, body wire.PauseRequest) (httpserver.Answer, error) {
	named, err := pauseTargets(body.Targets)
	if err != nil {
		return httpserver.Answer{}, err
	}
	targets, err := targetsToPause(c, named)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if strings.TrimSpace(body.Reason) == "" || len(body.Reason) > maxReason {
		return httpserver.Answer{}, problem.BadField("reason", "expected a reason of 1 to %d bytes", maxReason)
	}
	pause := &fsmpb.PauseSigning{Targets: targets, Reason: body.Reason}
	if _, err := c.Propose(fsmpb.NewCommand(pause)); err != nil {
		return httpserver.Answer{}, err
	}
	view := c.Node().View()
	answer := visiblePauses(c, view)
	answer.KeystoreKeys, answer.PodsWithKeystores = PodsWithKeystores(view, targets...)
	answer.KeystorePods = namesOfPods(answer.PodsWithKeystores)
	return httpserver.OK(answer), nil
}

func namesOfPods(pods []wire.PodWithPausedKeys) (names []string) {
	for _, p := range pods {
		if name := format.PodName(p.Namespace, p.Pod); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// PodsWithKeystores counts the keys that would keep signing if the targets were paused. These are
// the keys for which a pod may still have a keystore, and so does not need the remote signer. It
// also returns some of these pods.
func PodsWithKeystores(view *fsm.View, targets ...*fsmpb.PauseTarget) (keys int, pods []wire.PodWithPausedKeys) {
	const maxNamed = 20
	named := make(map[string]bool, len(targets))
	for _, t := range targets {
		named[fsm.TargetName(t)] = true
	}
	isNamed := func(t *fsmpb.PauseTarget) bool { return named[fsm.TargetName(t)] }
	for k, pod := range keystoresInPods(view) {
		if !slices.ContainsFunc(view.TargetsOf(pod, k), isNamed) {
			continue
		}
		keys++
		at := slices.IndexFunc(pods, func(p wire.PodWithPausedKeys) bool {
			return p.Namespace == pod.GetNamespace() && p.Pod == pod.GetName() && p.PodUID == pod.GetUid()
		})
		if at >= 0 {
			pods[at].Keys++
		} else if len(pods) < maxNamed {
			pods = append(pods, wire.PodWithPausedKeys{
				Namespace: pod.GetNamespace(), Pod: pod.GetName(), PodUID: pod.GetUid(), Keys: 1,
			})
		}
	}
	return keys, pods
}

// keystoresInPods iterates over the keys whose keystore a pod has, unless that pod is proven to
// have stopped.
func keystoresInPods(view *fsm.View) iter.Seq2[*fsmpb.Key, *fsmpb.Pod] {
	return func(yield func(*fsmpb.Key, *fsmpb.Pod) bool) {
		for k, pod := range view.FormerHolders() {
			a := view.Allocation(pod.GetNamespace(), pod.GetName())
			stopped := a.GetPod().GetUid() == pod.GetUid() && a.GetProof() != nil && !a.GetRemote()
			if !stopped && !yield(k, pod) {
				return
			}
		}
		for a := range view.Allocations() {
			if a.GetRemote() || a.GetProof() != nil {
				continue
			}
			for _, pubkey := range a.GetKeys() {
				if !yield(view.Key(pubkey), a.GetPod()) {
					return
				}
			}
		}
	}
}

// keysPausedInPools returns the targets of the pools' keys that were paused for signing elsewhere.
// Their order is that of the ordinals, which needs the fewest audit records.
func keysPausedInPools(view *fsm.View, pools []string) (targets []*fsmpb.PauseTarget) {
	var keys []*fsmpb.Key
	for p := range view.Pauses() {
		if k := view.PausedKey(p.GetTarget()); view.EndsWithItsPool(p) && slices.Contains(pools, view.PoolOf(k)) {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, func(a, b *fsmpb.Key) int { return cmp.Compare(a.GetOrdinal(), b.GetOrdinal()) })
	for _, k := range keys {
		targets = append(targets, fsm.KeyTarget(k.GetPubkey()))
	}
	return targets
}

func (s *Service) resumeSigning(c *httpserver.Call, body wire.ResumeRequest) (httpserver.Answer, error) {
	named, err := pauseTargets(body.Targets)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := c.Barrier(); err != nil {
		return httpserver.Answer{}, err
	}
	targets, err := targetsToResume(c, named)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if body.ConfirmStopped && len(body.Targets.Pools) > 0 {
		// The pools' own pauses end last, so that they still hold if a command fails.
		targets = append(keysPausedInPools(c.Node().View(), body.Targets.Pools), targets...)
	}
	for part := range slices.Chunk(targets, fsm.MaxPauseTargets) {
		resume := &fsmpb.ResumeSigning{
			Targets: part, ConfirmStopped: body.ConfirmStopped, CheckChain: s.cfg.KeyDuties != nil,
			WaitMs: uint64(s.cfg.RestAfterProof.Milliseconds()), //nolint:gosec // not negative
		}
		if _, err := c.Propose(fsmpb.NewCommand(resume)); err != nil {
			return httpserver.Answer{}, err
		}
	}
	return httpserver.OK(visiblePauses(c, c.Node().View())), nil
}

// pausesOf returns the pauses that cover any of the keys.
func pausesOf(view *fsm.View, pubkeys [][]byte) (list []wire.Pause) {
	seen := make(map[*fsmpb.Pause]bool)
	for _, pubkey := range pubkeys {
		for _, t := range view.TargetsOf(nil, view.Key(pubkey)) {
			if p := view.Pause(t); p != nil && !seen[p] {
				seen[p] = true
				list = append(list, pauseOf(p))
			}
		}
	}
	return list
}

// showSigning adds the key's signing pause to the answer. On the leader it also adds the key's
// validator duties.
func (s *Service) showSigning(w *wire.Key, view *fsm.View, k *fsmpb.Key) {
	w.Pause = pauseOf(view.PauseOf(k.GetHolder(), k))
	if s.cfg.KeyDuties == nil || k.GetValidatorStatus() == "" {
		return
	}
	if d, known := s.cfg.KeyDuties(k.GetValidatorIndex()); known {
		w.Duties = wire.KeyDuties{
			Epoch:        httpserver.Int(d.Epoch),
			Counts:       wire.DutyCounts(d.Counts),
			MissedInRow:  d.MissedInRow,
			Why:          wire.MissReason(d.Why),
			NextProposal: d.NextProposal,
		}
	}
}
