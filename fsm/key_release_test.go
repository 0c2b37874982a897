package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These tests prove that a released keystore reaches no other pod until there is a proof of
// termination and the wait after it has passed. They also prove that an outdated release changes
// nothing, and that withdrawing a request drops only deposits that were never signed. They apply
// commands to the state machine without Raft, and advance cluster time with Tick commands.

func TestQuarantineLastsUntilProof(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.addFreeKeys(1)[0]
	r.ask("a", "1", 1)
	fence := r.View().Allocation("ns", "a").GetFence()
	r.free("a", nil, 0)
	quarantined := r.View().Allocation("ns", "a")
	require.Equal(t, fsmpb.AllocationState_ALLOCATION_STATE_RESTING, quarantined.GetState())
	require.Greater(t, quarantined.GetFence(), fence)

	for range 100 {
		r.ok(&fsmpb.Tick{ElapsedMs: MaxTickMS})
	}
	r.free("a", nil, 0) // repeating it changes nothing
	require.Equal(t, "1", r.holder(key))
	r.ask("b", "1", 1)
	require.Equal(t, 1, r.View().Shortfall(), "it is not for others")

	r.refused(StaleFence, &fsmpb.Release{Namespace: "ns", Pod: "a", Fence: fence, Proof: proof()})
	r.free("a", proof(), 0)
	require.Nil(t, r.View().Allocation("ns", "a"))
	require.Equal(t, [][]byte{key}, r.View().Allocation("ns", "b").GetKeys())
	k := r.View().Key(key)
	require.Less(t, k.GetProofFence(), k.GetFence())
	require.NotZero(t, k.GetProofFence())
}

func TestReleaseKeepsTheFirstProof(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.addFreeKeys(1)
	r.ask("a", "1", 1)
	r.free("a", proof(), 100)
	r.ok(&fsmpb.Tick{ElapsedMs: 40})
	r.free("a", &fsmpb.Proof{Kind: fsmpb.Proof_KIND_CALLER, By: "other"}, 0)
	a := r.View().Allocation("ns", "a")
	require.EqualValues(t, 100, a.GetFreeAtMs(),
		"a second proof neither shortens nor restarts the wait")
	require.Equal(t, "op", a.GetProof().GetBy())
	r.free("a", nil, 0)
	r.ok(&fsmpb.Tick{ElapsedMs: 60})
	require.Nil(t, r.View().Allocation("ns", "a"))
}

func TestTickEndsManyQuarantinesInOrder(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.addFreeKeys(3)
	for i, name := range []string{"c", "a", "b"} {
		r.ask(name, "1", 1)
		r.free(name, proof(), uint64(10*(i+1)))
	}
	for _, left := range []int{2, 1, 0} {
		r.ok(&fsmpb.Tick{ElapsedMs: 10})
		require.Equal(t, left, r.keysIn(fsmpb.KeyState_KEY_STATE_RESTING))
	}
	r.ask("d", "1", 3)
	require.Len(t, r.View().Allocation("ns", "d").GetKeys(), 3)
}

func TestQuarantineEndDoesNotOverflow(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.addFreeKeys(1)
	r.ask("a", "1", 1)
	r.ok(&fsmpb.Tick{ElapsedMs: 10})
	r.free("a", proof(), 1<<64-1)
	r.ok(&fsmpb.Tick{ElapsedMs: MaxTickMS})
	require.NotNil(t, r.View().Allocation("ns", "a"), "the sum must not wrap around to the past")
}

func TestReleaseNeedsTheCurrentFenceAndValidProof(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.addFreeKeys(1)
	r.ask("a", "1", 1)
	r.ask("w", "1", 1) // waits
	fence := r.View().Allocation("ns", "a").GetFence()
	for name, x := range map[string]struct {
		code Code
		c    *fsmpb.Release
	}{
		"empty": {NotFound, &fsmpb.Release{}},
		"unknown pod": {
			NotFound,
			&fsmpb.Release{Namespace: "ns", Pod: "x", Fence: 1, Proof: proof()},
		},
		"old fence": {
			StaleFence,
			&fsmpb.Release{Namespace: "ns", Pod: "a", Fence: fence - 1, Proof: proof()},
		},
		"future fence": {
			StaleFence,
			&fsmpb.Release{Namespace: "ns", Pod: "a", Fence: fence + 1, Proof: proof()},
		},
		"no fence": {
			StaleFence,
			&fsmpb.Release{Namespace: "ns", Pod: "a", Proof: proof()},
		},
		"fence of a request": {StaleFence, &fsmpb.Release{Namespace: "ns", Pod: "w", Fence: 1}},
		"empty proof": {
			Invalid,
			&fsmpb.Release{Namespace: "ns", Pod: "a", Fence: fence, Proof: &fsmpb.Proof{}},
		},
		"unknown proof": {
			Invalid,
			&fsmpb.Release{Namespace: "ns", Pod: "a", Fence: fence, Proof: &fsmpb.Proof{Kind: 99}},
		},
		"slash": {
			NotFound,
			&fsmpb.Release{Namespace: "n", Pod: "s/a", Fence: fence, Proof: proof()},
		},
	} {
		r.refusedIn(t, name, x.code, x.c)
	}
}

func TestWithdrawingARequestNeedsItsUID(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.addFreeKeys(1)
	withdraw := func(pod, uid string) *fsmpb.Release {
		return &fsmpb.Release{Namespace: "ns", Pod: pod, PodUid: uid}
	}
	r.ask("a", "1", 1)
	r.ask("a", "2", 1)
	r.ok(withdraw("a", "2"))
	require.Nil(t, r.View().Request("ns", "a"))
	require.Equal(t, "1", r.View().Allocation("ns", "a").GetPod().GetUid())

	r.ask("w", "2", 1)
	r.refused(NotFound, withdraw("w", "1"))
	r.refused(StaleFence, &fsmpb.Release{Namespace: "ns", Pod: "w", PodUid: "2", Fence: 7})
	r.ok(withdraw("w", "2"))
	r.refused(NotFound, withdraw("w", "2"))

	r.ask("a", "1", 3) // a top-up
	r.ok(withdraw("a", "1"))
	require.Nil(t, r.View().Request("ns", "a"))
	require.Len(t, r.View().Allocation("ns", "a").GetKeys(), 1)
}

func TestWithdrawingARequestKeepsSignedDeposits(t *testing.T) {
	t.Parallel()
	const (
		planned = fsmpb.Observation_KIND_UNSPECIFIED
		sent    = fsmpb.Observation_KIND_SENT
	)
	const (
		mined = fsmpb.Observation_KIND_MINED
		final = fsmpb.Observation_KIND_FINAL
	)
	for name, kinds := range map[string][]fsmpb.Observation_Kind{
		"signed":  {},
		"sent":    {sent},
		"mined":   {sent, mined},
		"final":   {sent, mined, final},
		"planned": {planned},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			r.generate(2)
			keys := r.ask("a", "1", 2).Request.GetReserved()
			if name != "planned" {
				r.sign(keys[0])
				for _, kind := range kinds {
					r.observe(kind, keys[0])
				}
			}
			before := r.View().Deposit(keys[0])
			r.withdraw("a")
			require.Empty(t, r.toSign(), "nothing is signed for nobody")
			require.Nil(t, r.View().Deposit(keys[1]))
			if name == "planned" {
				require.Nil(t, r.View().Deposit(keys[0]))
				return
			}
			require.Equal(t, before, r.View().Deposit(keys[0]), "what was signed goes on")
			if name == "signed" {
				r.observe(sent, keys[0])
			}
			if name != "final" && name != "mined" {
				r.observe(mined, keys[0])
			}
			if name != "final" {
				r.observe(final, keys[0])
			}
			require.Equal(t, [][]byte{keys[0]}, r.ask("b", "1", 1).Allocation.GetKeys())
			r.refused(NotFound, &fsmpb.Release{Namespace: "ns", Pod: "a"})
		})
	}
}
