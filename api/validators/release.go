package validators

import (
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// release releases a pod's keys. [Service.terminationProof] decides whether the release also counts
// as proof that the pod has stopped.
func (s *Service) release(c *httpserver.Call) (httpserver.Answer, error) {
	command, confirmed, err := releaseCommand(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	view := c.Node().View()
	if m := poolPodToRelease(view, command); m != nil {
		removal := &fsmpb.SetPoolPod{Pool: view.PoolName(m.GetPool()), Pod: &fsmpb.PoolPod{Pod: m.GetPod()}}
		return c.Change(fsmpb.NewCommand(removal))
	}
	if confirmed && hasKeystoreOfOthers(c.Caller, view, command.GetPodUid()) {
		return httpserver.Answer{}, c.DenyAccess("this pod, which has a keystore of another pool")
	}
	command.Proof = s.terminationProof(c.Caller, confirmed)
	command.Code = codeReleased
	command.Detail = "by " + c.Caller.Name
	command.WaitMs = uint64(s.cfg.RestAfterProof.Milliseconds()) //nolint:gosec // not negative
	return c.Change(fsmpb.NewCommand(command))
}

// hasKeystoreOfOthers reports whether a key outside the caller's pools waits for this pod to stop.
// The access check by the pod's name misses such a key, because the key is no longer in the pod's
// allocation.
func hasKeystoreOfOthers(c access.Caller, view *fsm.View, podUID string) bool {
	for k, pod := range view.FormerHolders() {
		// Skip a key that a restore has discarded: its pool is unknown, and a release cannot end
		// its pause anyway.
		isKnown := view.Key(k.GetPubkey()) != nil
		if isKnown && pod.GetUid() == podUID && !c.InPool(view.PoolOf(k)) {
			return true
		}
	}
	return false
}

// poolPodToRelease returns the pod that the release r should remove from a shared pool, or nil if
// there is none. A release with a fencing token removes no pod, because only allocations have such
// tokens. The result is also nil if the pod has a pending request for keys, because the release
// must withdraw that request first.
func poolPodToRelease(view *fsm.View, r *fsmpb.Release) *fsmpb.PoolPod {
	named := func(p *fsmpb.Pod) bool { return p != nil && (r.GetPodUid() == "" || r.GetPodUid() == p.GetUid()) }
	if r.GetFence() != 0 || named(view.Request(r.GetNamespace(), r.GetPod()).GetPod()) {
		return nil
	}
	for m := range view.PoolPodsNamed(r.GetNamespace(), r.GetPod()) {
		if named(m.GetPod()) {
			return m
		}
	}
	return nil
}

// releaseCommand builds the command from the request. A confirmation that the pod is stopped must
// include the pod's UID. Otherwise a client that retries with a newer fencing token could wrongly
// confirm that a later pod with the same name has stopped.
func releaseCommand(c *httpserver.Call) (command *fsmpb.Release, confirmed bool, err error) {
	command = &fsmpb.Release{}
	command.Namespace = c.Object.Namespace
	command.Pod = c.Object.Pod
	command.PodUid = c.Object.UID
	confirmed = c.Object.ConfirmsStop
	command.Fence, err = queryFence(c)
	if err != nil {
		return nil, false, err
	}
	if confirmed && command.GetPodUid() == "" {
		return nil, false, problem.BadField("podUid", "required with confirmStopped=true: the UID of the stopped pod")
	}
	return command, confirmed, nil
}

// terminationProof returns the proof of termination to record with a release. A release counts as
// proof if an operator confirms that the pod has stopped, or if the servers require no independent
// proof ([WitnessNone]). Otherwise the result is nil.
func (s *Service) terminationProof(by access.Caller, confirmed bool) *fsmpb.Proof {
	switch {
	case confirmed:
		return &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: by.Name}
	case s.cfg.Witness == WitnessNone:
		return &fsmpb.Proof{Kind: fsmpb.Proof_KIND_CALLER, By: by.Name}
	}
	return nil
}
