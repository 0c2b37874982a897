package validators

import (
	"cmp"

	"google.golang.org/protobuf/proto"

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
	body.command = s.allocationCommand(c.Node().View(), body)
	if body.PostQuantum {
		body.leafClock, err = s.checkedClock(c.Context(), body.Clock)
		if err != nil {
			reason := wire.Reason{Code: reasonClocksDiffer, Detail: err.Error()}
			return waitForKeystores(c.Node().View(), body, reason), nil
		}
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
		outlook := body.outlook(view)
		corrects := outlook.IsLower
		if refusal := withheldKeystores(view, body); refusal != nil && !corrects {
			return answerWithheld(view, body, refusal)
		}
		if s.signedRecently(view, body, outlook.Held) && !corrects {
			return waitForKeystores(view, body, recentlySigned), nil
		}
		if body.PostQuantum && view.AwaitsLeaves(outlook.Held, body.leafClock.now().GetSlot()) && !corrects {
			return waitForKeystores(view, body, nextSlot), nil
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
		got, err := proposeAllocation(c, body)
		if err != nil {
			return httpserver.Answer{}, err
		}
		if got.NoneLeft != nil {
			return s.answerNoneLeft(c, body, got.NoneLeft)
		}
		if isGranted(got, body) {
			return s.answerGranted(c, body, got)
		}
		poll.noteCommand()
	}
	return poll.answerWithoutKeys()
}

// isGranted reports whether the pod holds all keys that it gets. If it does and secrets were
// requested, the command has also written the audit record for their disclosure.
func isGranted(got fsm.Allocated, body allocationBody) bool {
	a := got.Allocation
	return got.Request == nil && a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD &&
		a.GetPod().GetUid() == body.PodUID
}

// allocationCommand returns the command for a request, with what this leader's settings allow.
func (s *Service) allocationCommand(view *fsm.View, body allocationBody) *fsmpb.Command {
	keys := uint32(body.Keys) //nolint:gosec // checked against MaxKeysPerPod
	poolOnly := s.cfg.PoolOnly
	var cannotPay, acceptsFewer bool
	if view.IsAfterIzar() {
		poolOnly, cannotPay, acceptsFewer = false, true, true
	} else if view.Meta().GetFeatureLevel() >= fsm.ReturnLevel {
		hasSeed := view.Secret(fsm.SecretSeed) != nil
		cannotPay = s.cfg.Unfunded || !hasSeed || s.cfg.Izar.Applies()
		acceptsFewer = s.cfg.Izar.Applies() && hasSeed && view.MayPayFor(view.Pool(body.Pool).GetId())
	}
	if body.RemoteSigner {
		return fsmpb.NewCommand(&fsmpb.AllocateToSigner{
			Pod: body.pod(), Keys: keys, Pool: body.Pool, Shrink: body.Shrink,
			PoolOnly: poolOnly, CannotPay: cannotPay, AcceptsFewer: acceptsFewer,
		})
	}
	return fsmpb.NewCommand(&fsmpb.Allocate{
		Pod: body.pod(), Keys: keys, Pool: body.Pool,
		Disclose: body.Recipient != nil, SlashingProtection: body.SlashingProtection,
		PoolOnly: poolOnly, CannotPay: cannotPay, AcceptsFewer: acceptsFewer,
	})
}

func proposeAllocation(c *httpserver.Call, body allocationBody) (fsm.Allocated, error) {
	if body.RemoteSigner {
		sees := func(p *fsmpb.Pod) bool { return c.Caller.Sees(p.GetNamespace(), p.GetName()) }
		if refusal := c.Node().View().RefuseSharedUID(body.pod(), sees); refusal != nil {
			return fsm.Allocated{}, refusal
		}
	}
	cmd := proto.CloneOf(body.command)
	if body.PostQuantum {
		cmd.GetAllocate().PostQuantum = body.leafClock.now()
	}
	return httpserver.ProposeFor[fsm.Allocated](c, cmd)
}

// answerNoneLeft lets a pod start without keys from Izar on. The fork can end all validators of many
// pods, and each would stop a rollout.
func (s *Service) answerNoneLeft(c *httpserver.Call, body allocationBody, refusal error) (httpserver.Answer, error) {
	view := c.Node().View()
	if !view.IsEmptyPod(body.pod()) {
		return httpserver.Answer{}, refusal
	}
	empty := emptyAllocation(view, body)
	if body.SlashingProtection {
		empty.SlashingProtection = s.watermarks(c.Context(), view, nil)
	}
	return httpserver.OK(empty), nil
}

// answerGranted answers 200, or 202 if the pod holds the keys but must not get their secrets yet.
func (s *Service) answerGranted(c *httpserver.Call, body allocationBody, got fsm.Allocated) (httpserver.Answer, error) {
	view := c.Node().View()
	a := got.Allocation
	granted := new(allocationOf(view, a))
	granted.LostKeys = int(got.Lost + got.Unbought)
	granted.UnboughtKeys = int(got.Unbought)
	granted.AfterIzar = view.IsAfterIzar()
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
	if got.AwaitsLeaves {
		return waitForKeystores(view, body, nextSlot), nil
	}
	secrets, err := s.disclose(c.Context(), view, *body.Recipient, a)
	if err == nil {
		err = s.disclosePQKeys(c, *body.Recipient, got.PostQuantum, granted)
	}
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
