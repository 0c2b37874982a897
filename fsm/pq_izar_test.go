package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (r *replica) beginIzar() {
	r.t.Helper()
	r.ok(&fsmpb.ObserveIzar{Izar: &fsmpb.Izar{Epoch: 7}})
}

// addFreeValidators returns active validators that pods can get.
func (r *replica) addFreeValidators(n uint64) (keys [][]byte) {
	r.t.Helper()
	for i := range n {
		keys = append(keys, r.addValidator(i, "", customer))
		r.confirmKey(keys[i])
	}
	return keys
}

// askAfterIzar is the request of a leader that knows the fork.
func (r *replica) askAfterIzar(name, uid string, n uint32) Allocated {
	r.t.Helper()
	got, _ := r.ok(&fsmpb.Allocate{Pod: testPod(name, uid), Keys: n, CannotPay: true, AcceptsFewer: true}).(Allocated)
	return got
}

func (r *replica) askForLeaves(name string, keys uint32, slot uint64) Allocated {
	r.t.Helper()
	got, _ := r.ok(&fsmpb.Allocate{
		Pod: testPod(name, "1"), Keys: keys, Disclose: true, SlashingProtection: true,
		PostQuantum: &fsmpb.LeafTime{Slot: slot, Epoch: slot / 32, SlotMs: 12_000},
	}).(Allocated)
	return got
}

func (r *replica) countRecords(action auditaction.Action) (records, objects int) {
	view := r.View()
	for a := range view.Audit(0) {
		if a.GetAction() == action.Name() {
			records++
			for range view.Unfold(a) {
				objects++
			}
		}
	}
	return records, objects
}

func TestIzarEndsDepositsAndSignedExits(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	validator := r.addFreeValidators(1)[0]
	r.ask("a", "1", 2)
	r.generate(1)
	planned := r.toSign()
	require.Len(t, planned, 1)

	r.beginIzar()
	r.refused(WrongState, &fsmpb.SignDeposits{
		ChainId: 1, Account: testAccount(1).GetAddress(), Deposits: []*fsmpb.SignedDeposit{signed(5, planned[0])},
	})
	r.refused(WrongState, &fsmpb.AllowExits{Exits: []*fsmpb.AllowExits_Exit{{Pubkey: validator}}})

	r.ok(&fsmpb.ObserveIzar{})
	r.ok(&fsmpb.AllowExits{Exits: []*fsmpb.AllowExits_Exit{{Pubkey: validator}}})
}

func TestNoKeyStandsInForOneThatIzarHasEnded(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.addFreeValidators(4)
	r.ask("a", "1", 2)
	r.ask("b", "1", 1)
	r.beginIzar()
	r.retire(RetiredConsolidated, keys[1], keys[2])

	require.Equal(t, keys[:1], r.askAfterIzar("a", "1", 2).Allocation.GetKeys())
	require.True(t, r.View().IsEmptyPod(testPod("b", "1")), "its lease must go on")
	require.NotNil(t, r.askAfterIzar("b", "2", 1).NoneLeft)
	require.True(t, r.View().IsEmptyPod(testPod("b", "2")))
	require.False(t, r.View().IsEmptyPod(testPod("b", "1")))
	require.Equal(t, fsmpb.KeyState_KEY_STATE_FREE, r.View().Key(keys[3]).GetState())
	records, objects := r.countRecords(auditaction.KeyRetire)
	require.Equal(t, 2, objects)
	require.LessOrEqual(t, records, 2, "one for each pod")
}

func TestNoRequestWaitsForADepositAfterIzar(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.addFreeValidators(1)
	r.beginIzar()
	require.NotNil(t, r.askAfterIzar("a", "1", 3).Request, "the pod that it replaces may still release keys")
	require.NotNil(t, r.askAfterIzar("b", "1", 1).Request)
	for range predecessorWaitMS / MaxTickMS {
		r.ok(&fsmpb.Tick{ElapsedMs: MaxTickMS})
	}
	require.Equal(t, keys, r.askAfterIzar("a", "1", 3).Allocation.GetKeys())
	require.Nil(t, r.askAfterIzar("b", "1", 1).Request)
	require.True(t, r.View().IsEmptyPod(testPod("b", "1")))

	r.free("a", proof(), 0)
	r.askAfterIzar("b", "1", 1)
	for range returnWindowMS / MaxTickMS {
		r.ok(&fsmpb.Tick{ElapsedMs: MaxTickMS})
	}
	require.Equal(t, keys, r.askAfterIzar("b", "1", 1).Allocation.GetKeys())
	require.False(t, r.View().IsEmptyPod(testPod("b", "1")), "a pod with keys needs a real lease")
}

func TestPodWaitsAfterIzarWhileAValidatorWaitsForIt(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*replica) (end func()){
		"paused": func(r *replica) func() {
			key := r.addFreeValidators(1)[0]
			r.ask("b", "0", 1)
			r.ok(&fsmpb.PauseSigning{Targets: targets(KeyTarget(key)), Reason: "why"})
			r.free("b", proof(), 0)
			return func() { r.ok(&fsmpb.ResumeSigning{Targets: targets(KeyTarget(key)), ConfirmStopped: true}) }
		},
		"without a proof": func(r *replica) func() {
			r.addFreeValidators(1)
			r.ask("a", "1", 1)
			r.free("a", nil, 0)
			return func() { r.free("a", proof(), 0) }
		},
		"imported": func(r *replica) func() {
			key := r.addValidator(0, "", customer)
			return func() { r.confirmKey(key) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			end := prepare(r)
			r.beginIzar()
			askLater := func() Allocated {
				r.askAfterIzar("b", "1", 2)
				for range returnWindowMS / MaxTickMS {
					r.ok(&fsmpb.Tick{ElapsedMs: MaxTickMS})
				}
				return r.askAfterIzar("b", "1", 2)
			}
			require.NotNil(t, askLater().Request)
			if name == "paused" {
				r.askAfterIzar("empty", "1", 1)
				askLater()
				require.Nil(t, r.askAfterIzar("empty", "1", 1).Request, "that key is for another pod")
			}
			end()
			require.Len(t, askLater().Allocation.GetKeys(), 1)
		})
	}
}

func TestPodWaitsAfterIzarForAKeyThatItsHolderGivesUp(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.addFreeValidators(2)
	r.ask("a", "0", 2)
	r.free("a", nil, 0)
	r.beginIzar()
	r.askAfterIzar("a", "1", 1)
	r.askAfterIzar("b", "1", 1)
	for range returnWindowMS / MaxTickMS {
		r.ok(&fsmpb.Tick{ElapsedMs: MaxTickMS})
	}
	require.NotNil(t, r.askAfterIzar("b", "1", 1).Request)
}

func TestRestoreKeepsIzar(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	backup := r.View()
	r.beginIzar()
	r.restoreAndConfirm(backup)
	require.EqualValues(t, 7, r.View().Izar().GetEpoch())
}

func TestOnlyUnorderedExitsAreRecorded(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.addFreeValidators(3)
	r.ok(&fsmpb.AllowExits{Exits: []*fsmpb.AllowExits_Exit{{Pubkey: keys[0], Submit: true}}})
	for _, status := range []string{"active_exiting", "exited_unslashed"} {
		c := &fsmpb.ObserveValidators{}
		for i, key := range keys {
			c.Validators = append(c.Validators, &fsmpb.Validator{Pubkey: key, Index: uint64(i), Status: status})
		}
		r.ok(c)
	}
	records, objects := r.countRecords(auditaction.KeyUnorderedExit)
	require.Equal(t, []int{1, 2}, []int{records, objects})
}

func TestExitBeforeTheFirstScanCountsOnlyForAKeyOfAPod(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.addFreeKeys(2)
	r.ask("a", "1", 1)
	for i, key := range pubkeys(0, 2) {
		r.ok(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{
			{Pubkey: key, Index: uint64(i), Status: "exited_unslashed"},
		}})
	}
	_, objects := r.countRecords(auditaction.KeyUnorderedExit)
	require.Equal(t, 1, objects)
}

func TestPodStartsWithoutAKeyThatHasEnded(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.addFreeValidators(2)
	r.buildPQKey(keys[0], 0)
	pruned := derivedPQKey(r.View(), keys[1], 0)
	pruned.LogLeaves = 16
	r.ok(assignmentOf(pruned))
	r.ok(&fsmpb.StorePQTrees{Trees: treesOf(r.View().PQKeyOf(keys[1]))})
	require.EqualValues(t, 2048, PQKeyEnd(r.View().PQKeyOf(keys[1])))

	for _, d := range r.askForLeaves("a", 2, 2047).PostQuantum {
		require.EqualValues(t, 65536-16-1, d.Used[len(d.Used)-1].GetLast())
	}
	got := r.askForLeaves("a", 2, 2048).PostQuantum
	require.Nil(t, got[0].Refusal)
	require.Contains(t, got[1].Refusal.Detail, "pq-key-ended")
	require.Nil(t, r.View().PQKeyOf(keys[1]).GetHolder())
}

func TestPausedKeyGetsNoLeaves(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.addFreeValidators(1)[0]
	r.buildPQKey(key, 0)
	r.ask("a", "1", 1)
	r.ok(&fsmpb.PauseSigning{Targets: targets(KeyTarget(key)), Reason: "why"})
	got, _ := r.do(&fsmpb.Allocate{
		Pod: testPod("a", "1"), Keys: 1, Disclose: true, PostQuantum: &fsmpb.LeafTime{Slot: 9},
	}).Value.(Allocated)
	require.Empty(t, got.PostQuantum)
	require.Equal(t, []uint32{0, 0}, leavesOf(r.View().PQKeyOf(key)))
}

func TestPodGetsOnlyTheKeyThatTheChainShows(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.addFreeValidators(1)[0]
	registered := r.buildPQKey(key, 0)
	r.buildPQKey(key, 1)
	r.beginIzar()
	r.ok(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{
		{Pubkey: key, Status: "active_ongoing", IzarKey: requestFor(registered, 0)},
	}})
	got := r.askForLeaves("a", 1, 9).PostQuantum
	require.Len(t, got, 1)
	require.Equal(t, registered.GetParameter(), got[0].Key.GetParameter())
}

// TestNothingIsBoughtAfterIzar continues a random sequence after the fork.
func TestNothingIsBoughtAfterIzar(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s := anySequence(t)
		r := &replica{StateMachine: s.single, t: t, index: s.single.View().Meta().GetAppliedIndex(), term: s.term + 1}
		r.ok(&fsmpb.BeginSession{NodeId: "n1"})
		r.do(&fsmpb.RaiseFeatureLevel{Level: FeatureLevel})
		r.beginIzar()
		paid := r.View().Meta().GetNextDeposit()
		for range 30 {
			r.do(drawBody(t, copyOfState(r.View())))
			require.NoError(t, r.View().Check())
			require.LessOrEqual(t, r.View().Meta().GetNextDeposit(), paid)
		}
	})
}
