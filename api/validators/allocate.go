package validators

import (
	"cmp"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// allocate requests keys for a pod, and can keep the HTTP request open until the keys are ready. Repeating a pending request
// adds no Raft log entry. Once the keys are ready, a single command grants them and records their disclosure.
func (s *Service) allocate(c *httpserver.Call, body allocationBody) (httpserver.Answer, error) {
	wait, err := c.Wait()
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := s.checkRequest(c.Caller, body); err != nil {
		return httpserver.Answer{}, err
	}
	body.Pool = namedPool(body.Pool)
	if !c.Caller.InPool(body.Pool) {
		return httpserver.Answer{}, c.DenyAccess("pool " + problem.Quote(cmp.Or(body.Pool, fsm.DefaultPool)) + "; name a pool with --pool")
	}
	if err := checkPool(c.Node().View(), body.Pool); err != nil {
		return httpserver.Answer{}, err
	}
	if body.Recipient != nil {
		// A sealed node could not disclose the keys, so it fails before any are allocated.
		if err := c.RequireUnsealed(); err != nil {
			return httpserver.Answer{}, err
		}
	}
	deadline := time.Now().Add(wait)
	slot := c.HoldSlot()
	defer slot.Leave()
	view := c.Node().View()
	fresh := false
	held := false
	reason := ""
	for {
		if !isPending(view, body) {
			if answer, done, err := s.request(c, view, body, held); done {
				return answer, err
			}
			view = c.Node().View()
			fresh = true
		}
		left := time.Until(deadline)
		if left <= 0 || reasonChanged(view, body, &reason) {
			break
		}
		changed, err := slot.Hold(c.Context(), view.WatchWaiting(body.Namespace, body.Pod), left)
		if err != nil {
			return httpserver.Answer{}, err
		}
		fresh = false
		held = true
		if !changed {
			break
		}
		view = c.Node().View()
	}
	return stillWaiting(c, body, view, fresh || slot.Stopping())
}

// request makes one attempt to get the pod's keys. It proposes the allocation command, unless the pod must not get its
// keystores now. done is true if there is an answer or an error, and false if the pod has to keep waiting.
func (s *Service) request(
	c *httpserver.Call, view *fsm.View, body allocationBody, held bool,
) (answer httpserver.Answer, done bool, err error) {
	if refusal := withheldKeystores(view, body); refusal != nil {
		answer, err = answerWithheld(view, body, refusal)
		return answer, true, err
	}
	if a := heldAllocation(view, body); s.signedRecently(view, body, a) {
		return waitForKeystores(view, body, recentlySigned), true, nil
	}
	if err := s.checkAgain(c, view, body, held); err != nil {
		return answer, true, err
	}
	got, err := s.ask(c, body)
	if err != nil || !granted(got, body) {
		return answer, err != nil, err
	}
	answer, err = s.answerGranted(c, body, got)
	return answer, true, err
}

// checkAgain runs just before the command that can disclose keys to the caller. If the request has waited as a long poll (held
// is true), the caller is authorized again, because it may have lost its access in the meantime. checkAgain also rate-limits
// requests for keys that the pod already holds.
func (s *Service) checkAgain(c *httpserver.Call, view *fsm.View, body allocationBody, held bool) error {
	if held {
		if err := c.AdmitAgain(); err != nil {
			return err
		}
	}
	return s.limitRepeats(c, view, body)
}

// reasonChanged reports whether the request now waits for a different reason than at the previous call. It keeps the reason
// code in *known between calls, and ignores the reason's text. Generating keys and depositing count as the same reason.
func reasonChanged(view *fsm.View, body allocationBody, known *string) bool {
	now := reasonCode(view, view.Request(body.Namespace, body.Pod))
	if now == reasonGenerating {
		now = reasonDepositing
	}
	old := *known
	*known = now
	return old != "" && old != now
}

// stillWaiting answers 202 with the status of the pod's pending request for keys. fresh means that view is known to be up to
// date. Otherwise stillWaiting does a linearizable read, because this node may have lost its leadership and have stale state.
func stillWaiting(c *httpserver.Call, body allocationBody, view *fsm.View, fresh bool) (httpserver.Answer, error) {
	if !fresh {
		if err := c.ReadBarrier(); err != nil {
			return httpserver.Answer{}, err
		}
		view = c.Node().View()
	}
	p := pending(view, body)
	return httpserver.Pending(p, retryAfter(p)), nil
}

// isPending reports whether the state already contains this request, so that another command would change nothing.
func isPending(view *fsm.View, body allocationBody) bool {
	r := view.Request(body.Namespace, body.Pod)
	return r.GetPod().GetUid() == body.PodUID && int64(r.GetKeys()) >= body.Keys && r.GetRemote() == body.RemoteSigner &&
		view.PoolByID(r.GetPool()).GetName() == body.Pool && (!body.Shrink || int64(r.GetKeys()) == body.Keys) &&
		(!r.GetBlocked() || r.GetSlashingProtection() == body.SlashingProtection)
}

// granted reports whether the pod holds all requested keys. If it does and secrets were requested, the command has also
// written the audit record for their disclosure.
func granted(got fsm.Allocated, body allocationBody) bool {
	a := got.Allocation
	return got.Request == nil && a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD &&
		a.GetPod().GetUid() == body.PodUID
}

func (s *Service) ask(c *httpserver.Call, body allocationBody) (fsm.Allocated, error) {
	if body.RemoteSigner {
		sees := func(p *fsmpb.Pod) bool { return c.Caller.Sees(p.GetNamespace(), p.GetName()) }
		if refusal := c.Node().View().RefuseSharedUID(body.pod(), sees); refusal != nil {
			return fsm.Allocated{}, refusal
		}
		return httpserver.ProposeFor[fsm.Allocated](c,
			&fsmpb.Command{Body: &fsmpb.Command_AllocateToSigner{AllocateToSigner: &fsmpb.AllocateToSigner{
				Pod:      body.pod(),
				Keys:     uint32(body.Keys), //nolint:gosec // checked against MaxKeysPerPod
				PoolOnly: s.cfg.PoolOnly, Pool: body.Pool, Shrink: body.Shrink,
			}}})
	}
	return httpserver.ProposeFor[fsm.Allocated](c, &fsmpb.Command{Body: &fsmpb.Command_Allocate{Allocate: &fsmpb.Allocate{
		Pod:      body.pod(),
		Keys:     uint32(body.Keys), //nolint:gosec // checked against MaxKeysPerPod
		Disclose: body.Recipient != nil,
		PoolOnly: s.cfg.PoolOnly, Pool: body.Pool,

		SlashingProtection: body.SlashingProtection,
	}}})
}

// answerGranted answers 200, or 202 if the pod holds the keys but must not get their secrets yet.
func (s *Service) answerGranted(c *httpserver.Call, body allocationBody, got fsm.Allocated) (httpserver.Answer, error) {
	view := c.Node().View()
	a := got.Allocation
	granted := new(allocationOf(view, a))
	if body.SlashingProtection {
		granted.SlashingProtection = s.watermarks(c.Context(), view, a)
	}
	if body.Recipient == nil {
		return httpserver.OK(granted), nil
	}
	if s.signedRecently(view, body, a) {
		return waitForKeystores(view, body, recentlySigned), nil
	}
	if got.Withheld != nil {
		return answerWithheld(view, body, got.Withheld)
	}
	secrets, err := s.disclose(c.Context(), view, *body.Recipient, a)
	if err != nil {
		return httpserver.Answer{}, err
	}
	// Ask the gate again. A pause may have begun after the command was applied, and the state machine does not ask at feature
	// levels below fsm.SafeguardLevel.
	latest := c.Node().View()
	if refusal := latest.WithholdsKeystores(a); refusal != nil {
		return answerWithheld(latest, body, refusal)
	}
	granted.Secrets = secrets
	return uncached(granted), nil
}
