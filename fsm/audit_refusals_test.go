package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestAuditRecordsARepeatedRefusalOnce(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.addFreeKeys(1)
	r.ask("a", "1", 1)
	before := r.View().AuditHead().Seq
	stale := &fsmpb.Release{Namespace: "ns", Pod: "a", Fence: 999}
	for range 50 {
		r.refused(StaleFence, stale)
	}
	got := records(r.View(), before)
	require.Len(t, got, 1, "a repeat is none")
	require.Equal(t, []string{"allocation.release", "ns/a", audit.Refused("stale-fence"), "tester"},
		[]string{got[0].Action, got[0].Object, got[0].Outcome, got[0].Caller[audit.CallerName]})
	require.EqualValues(t, 49, r.View().Meta().GetAuditLeftOut())
	r.refused(NotFound, &fsmpb.Release{Namespace: "ns", Pod: "nobody", Fence: 1})
	got = records(r.View(), before)
	require.Len(t, got, 2)
	require.Contains(t, got[1].Detail, "left-out=49 nothing-to-release pod=ns/nobody")
	require.Zero(t, r.View().Meta().GetAuditLeftOut())
	require.NoError(t, r.View().Check())
}

// Each refusal names another pod, so none is a repeat. Only the rate limit bounds their records.
func TestAuditLimitsTheRateOfRefusals(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	before := r.View().AuditHead().Seq
	for i := range 1000 {
		r.do(&fsmpb.Release{Namespace: "ns", Pod: "p" + itoa(uint64(i)), Fence: 1})
	}
	require.Len(t, records(r.View(), before), refusalBurst)
	r.ok(&fsmpb.Tick{ElapsedMs: refusalEveryMS - 1})
	r.refused(NotFound, &fsmpb.Release{Namespace: "ns", Pod: "x", Fence: 1})
	require.Len(t, records(r.View(), before), refusalBurst)
	r.ok(&fsmpb.Tick{ElapsedMs: 1})
	r.refused(NotFound, &fsmpb.Release{Namespace: "ns", Pod: "y", Fence: 1})
	r.refused(NotFound, &fsmpb.Release{Namespace: "ns", Pod: "z", Fence: 1})
	got := records(r.View(), before)
	require.Len(t, got, refusalBurst+1, "a minute gives back one place")
	require.Contains(t, got[refusalBurst].Detail, "left-out=901 ")
}

func TestAuditOmitsRoutineRefusals(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	before := r.View().AuditHead().Seq
	r.refused(PoolShort, &fsmpb.Allocate{Pod: testPod("a", "1"), Keys: 1, PoolOnly: true})
	r.apply(command(r.term+1, 1, &fsmpb.SetSpareKeys{Keys: 1})) // of an ended session
	for _, role := range []string{"duty", "member"} {
		c := command(r.term, 1, &fsmpb.SignDeposits{})
		c.Caller.Role = role
		require.ErrorIs(t, r.apply(c)[0].Err(), Refused(NotFound))
	}
	c := command(r.term, 1, &fsmpb.SignDeposits{})
	c.Caller = nil
	require.ErrorIs(t, r.apply(c)[0].Err(), Refused(NotFound))
	require.Empty(t, records(r.View(), before))
}

func TestAuditDistinguishesCallersWithOneName(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	before := r.View().AuditHead().Seq
	callers := []*fsmpb.Caller{
		{Name: "ci", Role: "operator", Remote: "r"},
		{Name: "ci", Role: "operator", Remote: "r", Method: "token", Credential: "1"},
		{Name: "ci", Role: "operator", Remote: "r", Method: "token", Credential: "2"},
		{Name: "ci", Role: "operator", Remote: "r", Method: "certificate", Credential: "1"},
	}
	for range 3 {
		for _, by := range callers {
			c := command(r.term, 1, &fsmpb.Release{Namespace: "ns", Pod: "a", Fence: 9})
			c.Caller = by
			require.ErrorIs(t, r.apply(c)[0].Err(), Refused(NotFound))
		}
	}
	require.Len(t, records(r.View(), before), len(callers))
}

// Below feature level 2, audit records keep the texts that older versions wrote.
func TestAuditTextOfRefusalsDependsOnTheLevel(t *testing.T) {
	t.Parallel()
	for level, want := range map[uint32][]string{
		1: {
			"fence 8: the allocation of pod ns/a is at fence 2",
			"1 earlier refusal left out; pod ns/b c holds no keys and waits for none",
		},
		2: {"fence-outdated fence=8 pod=ns/a current=2", `left-out=1 nothing-to-release pod="ns/b c"`},
	} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			r := &replica{StateMachine: New(), t: t, term: 1}
			r.ok(&fsmpb.BeginSession{NodeId: "n1", NewClusterId: "c"})
			r.ok(&fsmpb.RaiseFeatureLevel{Level: level})
			r.ok(&fsmpb.InstallKeyring{Sealed: []byte("keyring")})
			r.importNew(pubkey(1))
			r.confirm(pubkey(1), 0)
			r.ask("a", "1", 1)
			before := r.View().AuditHead().Seq
			r.refused(StaleFence, &fsmpb.Release{Namespace: "ns", Pod: "a", Fence: 8})
			r.refused(StaleFence, &fsmpb.Release{Namespace: "ns", Pod: "a", Fence: 8})
			r.refused(NotFound, &fsmpb.Release{Namespace: "ns", Pod: "b c", Fence: 8})
			var got []string
			for _, record := range records(r.View(), before) {
				got = append(got, record.Detail)
			}
			require.Equal(t, want, got)
		})
	}
}
