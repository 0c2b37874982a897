package fsm

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestNewUIDTakesOverAWaitingRequest(t *testing.T) {
	t.Parallel()
	for name, n := range map[string]uint32{"fewer": 1, "as many": 3, "more": 5} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			r.generate(3)
			before := r.ask("a", "1", 3).Request
			r.sign(before.GetReserved()[0])
			after := r.ask("a", "2", n).Request
			require.Equal(t, before.GetSeq(), after.GetSeq(), "it keeps its turn")
			require.Equal(t, before.GetReserved()[:min(n, 3)], after.GetReserved())
			require.Len(t, r.toSign(), int(min(n, 3))-1, "nothing is planned beyond what is asked")
			r.generate(2)
			r.finish(before.GetReserved()[0])
			r.pay()
			require.Len(t, r.View().Allocation("ns", "a").GetKeys(), int(n))
			require.Equal(t, int(n), r.depositsIn(fsmpb.DepositState_DEPOSIT_STATE_FINAL))
		})
	}
}

// A pending deposit whose request was withdrawn goes to another request, which then needs one
// deposit less.
func TestUnreservedDepositReplacesAPlannedOne(t *testing.T) {
	t.Parallel()
	for state, kinds := range map[string][]fsmpb.Observation_Kind{
		"signed": {}, "sent": {sent}, "mined": {sent, mined}, "lost": {sent, lost},
	} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			r.generate(4)
			first := r.ask("a", "1", 2).Request.GetReserved()
			r.sign(first[0])
			for _, kind := range kinds {
				r.observe(kind, first[0])
			}
			second := r.ask("b", "1", 2).Request.GetReserved()
			r.withdraw("a")
			if state == "lost" {
				require.Equal(t, second, r.View().Request("ns", "b").GetReserved(),
					"that one would have to be paid again")
				return
			}
			require.Equal(t, [][]byte{first[0], second[1]}, r.View().Request("ns", "b").GetReserved())
			require.Zero(t, r.View().Request("ns", "b").GetReady())
			require.Equal(t, [][]byte{second[1]}, r.toSign(), "one stake is saved")
			require.Nil(t, r.View().Deposit(second[0]))
			if state != "mined" {
				r.observe(mined, first[0])
			}
			r.observe(final, first[0])
			r.pay()
			require.Equal(t, [][]byte{first[0], second[1]}, r.View().Allocation("ns", "b").GetKeys())
		})
	}
}

func TestInvalidAllocationIsRefused(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	long := strings.Repeat("x", maxName+1)
	for name, c := range map[string]*fsmpb.Allocate{
		"no pod":             {Keys: 1},
		"no namespace":       {Keys: 1, Pod: &fsmpb.Pod{Name: "a", Uid: "1"}},
		"no name":            {Keys: 1, Pod: &fsmpb.Pod{Namespace: "ns", Uid: "1"}},
		"no UID":             {Keys: 1, Pod: &fsmpb.Pod{Namespace: "ns", Name: "a"}},
		"slash in namespace": {Keys: 1, Pod: &fsmpb.Pod{Namespace: "n/s", Name: "a", Uid: "1"}},
		"slash in name":      {Keys: 1, Pod: &fsmpb.Pod{Namespace: "ns", Name: "a/b", Uid: "1"}},
		"zero byte in name":  {Keys: 1, Pod: &fsmpb.Pod{Namespace: "ns", Name: "a\x00", Uid: "1"}},
		"zero byte in UID":   {Keys: 1, Pod: &fsmpb.Pod{Namespace: "ns", Name: "a", Uid: "\x00"}},
		"long name":          {Keys: 1, Pod: &fsmpb.Pod{Namespace: "ns", Name: long, Uid: "1"}},
		"no keys":            {Pod: testPod("a", "1")},
		"too many keys":      {Keys: MaxKeysPerPod + 1, Pod: testPod("a", "1")},
		"far too many keys":  {Keys: 1<<32 - 1, Pod: testPod("a", "1")},
	} {
		r.refusedIn(t, name, Invalid, c)
	}
}
