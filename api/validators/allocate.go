package validators

import (
	"cmp"
	"errors"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// allocate requests keys for a pod, and can keep the HTTP request open until the keys are ready.
// Repeating a pending request adds no Raft log entry. Once the keys are ready, a single command
// grants them and records their disclosure.
func (s *Service) allocate(c *httpserver.Call, body allocationBody) (httpserver.Answer, error) {
	wait, err := c.Wait()
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := s.checkRequest(c, body); err != nil {
		return httpserver.Answer{}, err
	}
	body.Pool = httpserver.PoolName(body.Pool)
	body.poolOnly = s.cfg.PoolOnly
	body.countsKeys = countsKeys.MatchString(c.Request().UserAgent())
	if !c.Caller.InPool(body.Pool) {
		pool := problem.Quote(cmp.Or(body.Pool, fsm.DefaultPool))
		return httpserver.Answer{}, c.DenyAccess("pool " + pool + "; name a pool with --pool")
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
	if view := c.Node().View(); s.holdsDeposits(view, body) {
		available, admitted := s.cfg.Izar.Admit(view, body.izarRequest(view))
		if !admitted {
			return s.waitForIzar(view, body, available), nil
		}
		body.lowerTo(view, available)
	}
	poll := beginPoll(c, body, wait)
	defer poll.slot.Leave()
	return s.awaitKeys(c, body, poll)
}

// awaitKeys lists, in order, the checks that precede each command. Secrets are sent only by
// [Service.answerGranted].
func (s *Service) awaitKeys(c *httpserver.Call, body allocationBody, poll *allocationPoll) (httpserver.Answer, error) {
	for poll.waitUntilCommandIsDue() {
		view := poll.view
		// A correction must not wait, or the mistake is paid. It gets no secrets any sooner.
		corrects := lowersPendingRequest(view, body)
		if refusal := withheldKeystores(view, body); refusal != nil && !corrects {
			return answerWithheld(view, body, refusal)
		}
		if reason, waits := s.delaysKeystores(view, body, heldAllocation(view, body)); waits && !corrects {
			return waitForKeystores(view, body, reason), nil
		}
		if err := poll.admitAgain(); err != nil {
			return httpserver.Answer{}, err
		}
		if poll.isSuperseded() {
			break
		}
		if err := s.limitRepeats(c, view, body); err != nil {
			return httpserver.Answer{}, err
		}
		got, err := s.proposeAllocation(c, body)
		if !s.cfg.PoolOnly && errors.Is(err, fsm.Refused(fsm.PoolShort)) {
			return s.waitForIzar(c.Node().View(), body, 0), nil
		}
		if err != nil {
			return httpserver.Answer{}, err
		}
		if got.NoneLeft != nil {
			return httpserver.Answer{}, got.NoneLeft
		}
		if isGranted(got, body) {
			return s.answerGranted(c, body, got)
		}
		poll.noteCommand()
	}
	return poll.answerWithoutKeys()
}

func lowersPendingRequest(view *fsm.View, body allocationBody) bool {
	pending := int(view.Request(body.Namespace, body.Pod).GetKeys())
	return view.Meta().GetFeatureLevel() >= fsm.DefaultsLevel && pending > body.keysToGet(view)
}

// delaysKeystores returns why the keystores of an allocation must wait, although the state machine
// would give them out. The allocation may be nil.
func (s *Service) delaysKeystores(view *fsm.View, body allocationBody, a *fsmpb.Allocation) (wire.Reason, bool) {
	if reason, lacks := lacksKeystores(body, a); lacks {
		return reason, true
	}
	return recentlySigned, s.signedRecently(view, body, a)
}

// isGranted reports whether the pod holds all keys that it gets. If it does and secrets were
// requested, the command has also written the audit record for their disclosure.
func isGranted(got fsm.Allocated, body allocationBody) bool {
	a := got.Allocation
	return got.Request == nil && a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD &&
		a.GetPod().GetUid() == body.PodUID
}

func (s *Service) proposeAllocation(c *httpserver.Call, body allocationBody) (fsm.Allocated, error) {
	poolOnly := s.forbidsDeposits(c.Node().View(), body)
	if body.RemoteSigner {
		sees := func(p *fsmpb.Pod) bool { return c.Caller.Sees(p.GetNamespace(), p.GetName()) }
		if refusal := c.Node().View().RefuseSharedUID(body.pod(), sees); refusal != nil {
			return fsm.Allocated{}, refusal
		}
		return httpserver.ProposeFor[fsm.Allocated](c, fsmpb.NewCommand(&fsmpb.AllocateToSigner{
			Pod:      body.pod(),
			Keys:     uint32(body.Keys), //nolint:gosec // checked against MaxKeysPerPod
			PoolOnly: poolOnly, Pool: body.Pool, Shrink: body.Shrink,
		}))
	}
	return httpserver.ProposeFor[fsm.Allocated](c, fsmpb.NewCommand(&fsmpb.Allocate{
		Pod:      body.pod(),
		Keys:     uint32(body.Keys), //nolint:gosec // checked against MaxKeysPerPod
		Disclose: body.Recipient != nil,
		PoolOnly: poolOnly, Pool: body.Pool,

		SlashingProtection: body.SlashingProtection,
	}))
}

// answerGranted answers 200, or 202 if the pod holds the keys but must not get their secrets yet.
func (s *Service) answerGranted(c *httpserver.Call, body allocationBody, got fsm.Allocated) (httpserver.Answer, error) {
	view := c.Node().View()
	a := got.Allocation
	granted := new(allocationOf(view, a))
	granted.LostKeys = int(got.Lost) + body.unbought
	granted.UnboughtKeys = body.unbought
	listLostKeysToo(view, body, granted)
	if body.SlashingProtection {
		granted.SlashingProtection = s.watermarks(c.Context(), view, a)
	}
	if body.Recipient == nil {
		return httpserver.OK(granted), nil
	}
	if reason, waits := s.delaysKeystores(view, body, a); waits {
		return waitForKeystores(view, body, reason), nil
	}
	if got.Withheld != nil {
		return answerWithheld(view, body, got.Withheld)
	}
	secrets, err := s.disclose(c.Context(), view, *body.Recipient, a)
	if err != nil {
		return httpserver.Answer{}, err
	}
	// Check again whether the keystores must be withheld. A pause of signing may have begun after
	// the command was applied.
	latest := c.Node().View()
	if refusal := latest.WithholdsKeystores(a); refusal != nil {
		return answerWithheld(latest, body, refusal)
	}
	granted.Secrets = secrets
	return uncachedAnswer(granted), nil
}
