package servertest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
)

func TestAllocationFromRequestToGrant(t *testing.T) {
	t.Parallel()
	h := newHarness(t)

	w := h.allocate("web-0", "uid-1", 3, "")
	require.Equal(t, http.StatusAccepted, w.Code)
	require.Equal(t, "5", w.Header().Get("Retry-After"), "only a person can help")
	p := read[wire.PendingAllocation](t, w)
	require.Equal(t, "seed-missing", p.Reason.Code)
	require.Equal(t, []int{3, 0, 0, 0, 3}, counts(p))

	require.NoError(t, h.node.installSeed(testSeed().Fingerprint()))
	p = read[wire.PendingAllocation](t, h.allocate("web-0", "uid-1", 3, ""))
	require.Equal(t, "generating", p.Reason.Code)

	h.node.generate()
	w = h.allocate("web-0", "uid-1", 3, "")
	require.Equal(t, "1", w.Header().Get("Retry-After"))
	p = read[wire.PendingAllocation](t, w)
	require.Equal(t, "depositing", p.Reason.Code)
	require.Equal(t, []int{3, 0, 0, 3, 0}, counts(p))
	require.Contains(t, p.Reason.Detail, "3 planned, 0 signed")

	h.node.deposit("too-little-money", "the account has 1 ETH, 96 are needed")
	w = h.allocate("web-0", "uid-1", 3, "")
	require.Equal(t, "5", w.Header().Get("Retry-After"))
	p = read[wire.PendingAllocation](t, w)
	require.Equal(t, "too-little-money", p.Reason.Code)
	require.Contains(t, p.Reason.Detail, "96 are needed")
	require.False(t, p.Reason.Since.IsZero())

	h.node.deposit("", "")
	h.node.sign()
	p = read[wire.PendingAllocation](t, h.allocate("web-0", "uid-1", 3, ""))
	require.Contains(t, p.Reason.Detail, "0 planned, 3 signed")

	h.node.pay()
	w = h.allocate("web-0", "uid-1", 3, "")
	require.Equal(t, http.StatusOK, w.Code)
	a := read[wire.Allocation](t, w)
	require.Equal(t, "cluster-1", a.ClusterID)
	require.Equal(t, wire.AllocationStateHeld, a.State)
	require.Positive(t, a.Fence)
	require.Len(t, a.Keys, 3)
	require.Zero(t, a.Secrets, "no secrets were read")
	for i, pubkey := range pubkeys(0, 3) {
		require.Equal(t, fmt.Sprintf("0x%x", pubkey), a.Keys[i])
	}
	require.Equal(t, a, read[wire.Allocation](t, h.allocate("web-0", "uid-1", 3, "")),
		"the order of the answer never changes")
	require.Equal(t, a, read[wire.Allocation](t, h.allocate("web-0", "uid-1", 1, "")), "a lower number removes no keys")
}

func counts(p wire.PendingAllocation) []int {
	return []int{p.Keys, p.Held, p.Ready, p.Depositing, p.Missing}
}

func TestPendingCountsIncludeHeldKeys(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.assignKeys("web-0", "uid-1", 2)
	h.assignKeys("spare", "uid-s", 1)
	require.Equal(t, http.StatusNoContent, h.release("default", "spare", h.fence("spare"), "").Code)

	p := read[wire.PendingAllocation](t, h.allocate("web-0", "uid-1", 4, ""))
	require.Equal(t, []int{4, 2, 1, 0, 1}, counts(p))
	h.node.finish()
	a := read[wire.Allocation](t, h.allocate("web-0", "uid-1", 4, ""))
	require.Len(t, a.Keys, 4)
}

// Repeating a pending request costs no log entry, because thousands of pods may poll.
func TestRepeatOfWaitingRequestProposesNothing(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.allocate("web-0", "uid-1", 2, "")
	require.Equal(t, 1, h.node.proposals())
	require.Zero(t, h.node.barriers, "the command confirmed the leadership")
	for range 5 {
		require.Equal(t, http.StatusAccepted, h.allocate("web-0", "uid-1", 2, "").Code)
	}
	require.Equal(t, 1, h.node.proposals())
	require.Equal(t, 5, h.node.barriers, "the leader was confirmed each time")
	h.allocate("web-0", "uid-1", 3, "")
	require.Equal(t, 2, h.node.proposals(), "more is a change")
	h.allocate("web-0", "uid-2", 3, "")
	require.Equal(t, 3, h.node.proposals(), "another UID is a change")
}

func TestReasonsUseSingularAndPlural(t *testing.T) {
	t.Parallel()
	for n, want := range map[int64][3]string{
		1: {"generating 1 key", "1 deposit pending: 1 planned", "still holds 1 key:"},
		2: {"generating 2 keys", "2 deposits pending: 2 planned", "still holds 2 keys:"},
	} {
		h := seeded(t)
		detail := func(uid string) string {
			return read[wire.PendingAllocation](t, h.allocate("web-0", uid, n, "")).Reason.Detail
		}
		require.Equal(t, want[0], detail("uid-1"))
		h.node.generate()
		require.Contains(t, detail("uid-1"), want[1])
		h.node.pay()
		require.Equal(t, http.StatusOK, h.allocate("web-0", "uid-1", n, "").Code)
		require.Contains(t, detail("uid-2"), want[2])
	}
}

func TestNewUIDWaitsForOldUID(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) { c.Validators.Witness = validators.WitnessOperator })
	first := h.assignKeys("web-0", "uid-1", 2)

	w := h.allocate("web-0", "uid-2", 2, "")
	require.Equal(t, http.StatusAccepted, w.Code)
	p := read[wire.PendingAllocation](t, w)
	require.Equal(t, "other-uid", p.Reason.Code)
	require.Contains(t, p.Reason.Detail, "uid-1 still holds 2 keys")
	require.Equal(t, []int{2, 0, 0, 0, 2}, counts(p))
	require.Zero(t, h.node.View().Shortfall(), "nothing new is planned")

	require.Equal(t, http.StatusNoContent, h.release("default", "web-0", first.Fence, "").Code)
	p = read[wire.PendingAllocation](t, h.allocate("web-0", "uid-2", 2, ""))
	require.Equal(t, "other-uid", p.Reason.Code)
	require.Contains(t, p.Reason.Detail, "until there is proof")

	require.Equal(t, http.StatusNoContent,
		h.release("default", "web-0", h.fence("web-0"), "&podUid=uid-1&confirmStopped=true").Code)
	second := read[wire.Allocation](t, h.allocate("web-0", "uid-2", 2, ""))
	require.Equal(t, first.Keys, second.Keys, "its own keys back")
	require.Greater(t, second.Fence, first.Fence)
}

func TestHolderKeepsKeysWhileNewUIDWaits(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.assignKeys("web-0", "uid-1", 2)
	h.allocate("web-0", "uid-2", 2, "")
	require.Equal(t, http.StatusOK, h.allocate("web-0", "uid-1", 2, "").Code, "it still holds them")
	_, recipient := newRecipient(t, wire.KEMX25519)
	w := h.post(wire.AllocationRequest{
		Namespace: "default", Pod: "web-0", PodUID: "uid-1", Keys: 2, Recipient: recipient,
	}, "")
	require.Equal(t, http.StatusOK, w.Code)
	require.Equal(t, "key.disclose", lastAudit(h.node.View()).GetAction())
}

// The request can be taken over or withdrawn between command and answer.
func TestAllocationRequestIsSupersededMeanwhile(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	supersededBy := func(cmd *fsmpb.Command) wire.PendingAllocation {
		h.node.onPropose = func(apply func() (any, error)) (any, error) {
			value, err := apply()
			h.node.Must(cmd)
			return value, err
		}
		w := h.allocate("web-0", "uid-1", 2, "")
		require.Equal(t, http.StatusAccepted, w.Code, w.Body)
		return read[wire.PendingAllocation](t, w)
	}
	p := supersededBy(fsmpb.NewCommand(&fsmpb.Release{Namespace: "default", Pod: "web-0"}))
	require.Contains(t, p.Reason.Detail, "the request was withdrawn")
	require.Equal(t, []int{2, 0, 0, 0, 2}, counts(p))
	p = supersededBy(fsmpb.NewCommand(&fsmpb.Allocate{
		Pod: &fsmpb.Pod{Namespace: "default", Name: "web-0", Uid: "uid-2"}, Keys: 2,
	}))
	require.Equal(t, "other-uid", p.Reason.Code)
	require.Equal(t, "uid-1", p.PodUID)
}

func TestCommandCarriesCallerAndRequestID(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.post(wire.AllocationRequest{Namespace: "default", Pod: "web-0", PodUID: "u", Keys: 1},
		"", header("X-Request-Id", "my-id-1"))
	cmd := h.node.proposed[0]
	require.Equal(t, "my-id-1", cmd.GetRequestId())
	require.Equal(t, "the-operator", cmd.GetCaller().GetName())
	require.Equal(t, "operator", cmd.GetCaller().GetRole())
	require.Equal(t, "192.0.2.1", cmd.GetCaller().GetRemote())
	require.False(t, cmd.GetAllocate().GetDisclose())
}

func TestAllocationReportsEachProposalOutcome(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		err    error
		status int
		kind   problem.Kind
	}{
		"unknown":    {fmt.Errorf("raft: %w", node.ErrUnknownOutcome), 503, problem.OutcomeUnknown},
		"abandoned":  {context.DeadlineExceeded, 503, problem.OutcomeUnknown},
		"canceled":   {fmt.Errorf("x: %w", context.Canceled), 503, problem.OutcomeUnknown},
		"not leader": {fmt.Errorf("x: %w", node.ErrNotLeader), 503, problem.NoLeader},
		"stale session": {
			fmt.Errorf("x: %w", &fsm.Refusal{Code: fsm.StaleSession, Detail: "7"}), 503, problem.NoLeader,
		},
		"too large":      {fmt.Errorf("x: %w", node.ErrTooLarge), 413, problem.BodyTooLarge},
		"refused":        {&fsm.Refusal{Code: fsm.Invalid, Detail: "no"}, 400, problem.InvalidField},
		"odd refusal":    {&fsm.Refusal{Code: fsm.StaleIndex, Detail: "5"}, 500, problem.Internal},
		"something else": {errors.New("disk on fire, password hunter2"), 500, problem.Internal},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := seeded(t)
			h.node.onPropose = func(func() (any, error)) (any, error) { return nil, c.err }
			w := h.allocate("web-0", "u", 1, "")
			p := requireProblem(t, w, c.status, c.kind, "")
			require.Equal(t, c.status == 503, w.Header().Get("Retry-After") != "")
			require.NotContains(t, p.Detail, "hunter2", "unexpected errors are only logged")
		})
	}
}

// The answer to an applied command was lost: repeating it joins the request.
func TestAllocationRetryCausesNoDoubleDeposit(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.onPropose = func(apply func() (any, error)) (any, error) {
		_, _ = apply()
		return nil, node.ErrUnknownOutcome
	}
	requireProblem(t, h.allocate("web-0", "u", 4, ""), 503, problem.OutcomeUnknown, "")
	h.node.onPropose = nil
	p := read[wire.PendingAllocation](t, h.allocate("web-0", "u", 4, ""))
	require.Equal(t, 4, p.Missing)
	require.Equal(t, 4, h.node.View().Shortfall())
}

func TestAllocationLosesItsLeaderWhileProposing(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.onPropose = func(func() (any, error)) (any, error) {
		h.node.becomeFollower("node-b", "https://b.example:7400")
		return nil, node.ErrNotLeader
	}
	w := h.allocate("web-0", "u", 1, "?wait=1s")
	requireProblem(t, w, http.StatusTemporaryRedirect, problem.NotLeader, "")
	require.Equal(t, "https://b.example:7400/v1/allocations?wait=1s", w.Header().Get("Location"))
}

func TestFailedBarrierIsNoLeader(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.allocate("web-0", "u", 1, "")
	h.node.onBarrier = func(context.Context) error { return fmt.Errorf("barrier: %w", context.DeadlineExceeded) }
	requireProblem(t, h.allocate("web-0", "u", 1, ""), 503, problem.NoLeader, "")
	requireProblem(t, h.get("/v1/keys"), 503, problem.NoLeader, "")
	require.Equal(t, 200, h.get("/v1/keys?consistency=stale").Code)
}

func (h *harness) release(namespace, pod string, fence int64, more string) *responseRecorder {
	h.Helper()
	return h.do(access.RoleOperator, http.MethodDelete,
		fmt.Sprintf("/v1/allocations/%s/%s?fence=%d%s", namespace, pod, fence, more), "")
}

func (h *harness) fence(pod string) int64 {
	return int64(h.node.View().Allocation("default", pod).GetFence())
}

func lastAudit(v *fsm.View) *fsmpb.Audit {
	var last *fsmpb.Audit
	for a := range v.Audit(0) {
		last = a
	}
	return last
}
