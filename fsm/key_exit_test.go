package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func exitsOf(maxPerDay uint32, keys ...[]byte) *fsmpb.AllowExits {
	c := &fsmpb.AllowExits{MaxPerDay: maxPerDay}
	for _, key := range keys {
		c.Exits = append(c.Exits, &fsmpb.AllowExits_Exit{Pubkey: key})
	}
	return c
}

func TestExitsAreLimitedForEachPool(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("a", sharedAt(2))
	others := r.payPools()
	keys := r.addFreeKeys(4)
	backup := snapshot(t, r.View())
	change := func(id string, op *fsmpb.StakeOperation) *fsmpb.PlanStakeChange {
		c := topUp(id, op.GetPubkey(), 1)
		c.Operation = op
		c.MaxExitsPerDay = 2
		return c
	}
	const exit = fsmpb.StakeOperation_KIND_EXIT
	const consolidation = fsmpb.StakeOperation_KIND_CONSOLIDATION

	r.refused(ExitLimit, exitsOf(2, keys[:3]...))
	r.ok(exitsOf(2, keys[0], keys[0]))
	r.ok(change("request", &fsmpb.StakeOperation{Kind: exit, Pubkey: keys[1]}))
	r.ok(exitsOf(2, keys[0], keys[1], others[0], others[1]))
	r.refused(ExitLimit, exitsOf(2, keys[2]))
	r.refused(ExitLimit, change("more", &fsmpb.StakeOperation{Kind: exit, Pubkey: keys[2]}))
	r.refused(ExitLimit, change("merge", &fsmpb.StakeOperation{Kind: consolidation, Pubkey: keys[2], Target: keys[3]}))
	r.ok(change("compound", &fsmpb.StakeOperation{Kind: consolidation, Pubkey: keys[2], Target: keys[2]}))

	r.ok(&fsmpb.Tick{ElapsedMs: MaxTickMS})
	require.Nil(t, r.restoreBackup("r", backup, MaxStagePart).Refusal)
	r.ok(&fsmpb.BeginSession{NodeId: "n1"})
	for range DayMS/MaxTickMS - 2 {
		r.do(&fsmpb.Tick{ElapsedMs: MaxTickMS})
	}
	require.Equal(t, 2, r.View().ExitsToday(0), "the restore has reset the count")
	r.ok(&fsmpb.Tick{ElapsedMs: MaxTickMS})
	require.Zero(t, r.View().ExitsToday(0))
}

func TestExitLimitNeedsItsFeatureLevel(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, PoolLevel)
	exits := exitsOf(0, r.addFreeKeys(2)...).GetExits()
	unlimited := r.View().ExitCommands(exits, DailyExitLimit{})
	require.Len(t, unlimited, 2)
	require.NoError(t, r.View().Accepts(unlimited[0]))
	limited := r.View().ExitCommands(exits, DailyExitLimit{Most: 5})
	require.ErrorIs(t, r.View().Accepts(limited[0]), Refused(FeatureRefused))
}

// exitsBy returns the command for a role's exits under a limit of two that exempts admins.
func (r *replica) exitsBy(role string, keys ...[]byte) *fsmpb.AllowExits {
	limit := r.View().ExitLimitFor(DailyExitLimit{Most: 2, ExemptsAdmins: true}, &fsmpb.Caller{Role: role})
	return r.View().ExitCommands(exitsOf(0, keys...).GetExits(), limit)[0].GetAllowExits()
}

func TestLimitThatExemptsAdminsCountsOnlyOtherCallers(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.addFreeKeys(6)
	backup := snapshot(t, r.View())
	r.ok(r.exitsBy("admin", keys[:4]...))
	r.ok(submissionOf(keys[3], 5))
	r.refused(ExitLimit, r.exitsBy("operator", keys[:3]...)) // An admin has only signed these.
	r.ok(r.exitsBy("operator", keys[0], keys[4]))
	r.ok(r.exitsBy("operator", keys[0], keys[3], keys[4])) // Two repeats, and a submitted exit.
	r.ok(r.exitsBy("admin", keys...))
	r.refused(ExitLimit, r.exitsBy("operator", keys[5]))
	r.refused(ExitLimit, r.exitsBy("", keys[5]))
	require.Equal(t, len(keys), r.View().ExitsToday(0))

	require.Nil(t, r.restoreBackup("r", backup, MaxStagePart).Refusal)
	require.Equal(t, 2, r.View().ExitsToward(DailyExitLimit{ExemptsAdmins: true}, 0))
}

func TestExitsOfAdminsCountAgainstOthersBelowTheirFeatureLevel(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, NetworkChangeLevel)
	keys := r.addFreeKeys(5)
	r.ok(r.exitsBy("operator", keys[0]))
	r.ok(r.exitsBy("admin", keys[1:4]...))
	r.refused(ExitLimit, r.exitsBy("operator", keys[4]))
	r.ok(&fsmpb.RaiseFeatureLevel{Level: DefaultsLevel})
	r.ok(r.exitsBy("operator", keys[4]))
}

func submissionOf(key []byte, epoch uint64) *fsmpb.AllowExits {
	return &fsmpb.AllowExits{Exits: []*fsmpb.AllowExits_Exit{{Pubkey: key, Submit: true, Epoch: epoch}}}
}

func (r *replica) awaitedExits() (keys [][]byte) {
	for k := range r.View().AwaitedExits() {
		keys = append(keys, k.GetPubkey())
	}
	return keys
}

func TestSubmittedExitIsAwaitedUntilTheChainShowsIt(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.addFreeKeys(2)
	r.ok(exitsOf(0, keys[1]))
	r.ok(submissionOf(keys[0], 5))
	for _, step := range []struct {
		status  string
		awaited [][]byte
	}{
		{"active_ongoing", keys[:1]},
		{"active_exiting", nil},
		{"active_ongoing", keys[:1]}, // after a reorg
		{"exited_unslashed", nil},
	} {
		r.ok(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{{Pubkey: keys[0], Status: step.status}}})
		require.Equal(t, step.awaited, r.awaitedExits(), step.status)
	}
	require.Nil(t, r.View().SubmittedExit(keys[0]))
}

func TestRejectedExitIsDroppedOnlyIfRequestedOnce(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.addFreeKeys(2)
	r.ok(submissionOf(keys[0], 5))
	r.ok(submissionOf(keys[1], 5))
	r.ok(submissionOf(keys[1], 6))
	for _, key := range keys {
		r.ok(&fsmpb.DropRejectedExit{Pubkey: key})
	}
	require.Equal(t, keys[1:], r.awaitedExits())
	require.EqualValues(t, 5, r.View().SubmittedExit(keys[1]).GetEpoch())
}

func TestRestoreKeepsTheSubmittedExitsOfBothStates(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.addFreeKeys(3)
	r.ok(submissionOf(keys[0], 5))
	backup := snapshot(t, r.View())
	r.ok(submissionOf(keys[1], 6))
	require.Nil(t, r.restoreBackup("r", backup, MaxStagePart).Refusal)
	require.ElementsMatch(t, keys[:2], r.awaitedExits())
}
