package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestQuarantineThatWillEndSavesADeposit(t *testing.T) {
	t.Parallel()
	const wait = 5 * slotMS
	for name, quarantine := range map[string]func(*replica){
		"confirmed imports": func(r *replica) {
			r.importNew(pubkeys(100, 3)...)
			for _, k := range pubkeys(100, 3) {
				r.confirm(k, wait)
			}
		},
		"scale-down": func(r *replica) { r.free("old", proof(), wait) },
		"lease": func(r *replica) {
			r.ok(&fsmpb.RenewLease{Pod: testPod("old", "1"), DurationMs: slotMS, WaitMs: wait - slotMS})
			r.free("old", nil, 0)
		},
	} {
		for order, askFirst := range map[string]bool{"before the request": false, "after the request": true} {
			t.Run(name+" "+order, func(t *testing.T) {
				t.Parallel()
				r := newReplica(t)
				r.unused(3)
				r.ask("old", "1", 3)
				r.generate(10)
				if askFirst {
					r.ask("new", "1", 4)
				}
				quarantine(r)
				r.ask("new", "1", 4)
				require.Len(t, r.toSign(), 1, "only the fourth key is paid for")
				require.Zero(t, r.View().Shortfall())
				require.EqualValues(t, wait, r.View().DueFor(r.View().Request("ns", "new")))
				r.pay()
				r.passSlots(5)
				require.Len(t, r.View().Allocation("ns", "new").GetKeys(), 4)
				require.Equal(t, 4, r.depositsIn(fsmpb.DepositState_DEPOSIT_STATE_FINAL))
			})
		}
	}
}

func TestKeysThatReturnToTheirPodNeedReplacements(t *testing.T) {
	t.Parallel()
	for _, uid := range []string{"1", "its successor"} {
		t.Run("UID "+uid, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			r.unused(2)
			r.ask("old", "1", 2)
			r.generate(4)
			r.free("old", proof(), slotMS)
			r.ok(&fsmpb.SetSpareKeys{Keys: 1})
			r.ok(&fsmpb.Allocate{Pod: testPod("new", "1"), Keys: 1, PoolOnly: true})
			require.Empty(t, r.toSign(), "one for the request, one as a spare key")
			r.refused(PoolShort, &fsmpb.Allocate{Pod: testPod("third", "1"), Keys: 2, PoolOnly: true})
			r.ask("old", uid, 2)
			require.Len(t, r.toSign(), 2)
		})
	}
}

func TestRemotePodsOfANamespaceHaveDifferentUIDs(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.unused(1)
	r.ok(&fsmpb.AllocateToSigner{Pod: testPod("holds", "1"), Keys: 1})
	r.ok(&fsmpb.AllocateToSigner{Pod: testPod("waits", "2"), Keys: 1})
	r.refused(Exists, &fsmpb.AllocateToSigner{Pod: testPod("other", "1"), Keys: 1})
	r.refused(Exists, &fsmpb.AllocateToSigner{Pod: testPod("other", "2"), Keys: 1})
	r.ok(&fsmpb.AllocateToSigner{Pod: &fsmpb.Pod{Namespace: "another", Name: "holds", Uid: "1"}, Keys: 1})
	r.ok(&fsmpb.AllocateToSigner{Pod: testPod("holds", "1"), Keys: 2})
}

func TestExportedWatermarkCoversThePresent(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.unused(1)
	r.ok(&fsmpb.AllocateToSigner{Pod: testPod("p", "1"), Keys: 1})
	require.Empty(t, r.decide(640, vote(19, 640)))
	r.ok(&fsmpb.ExportKeys{Pubkeys: keys, ExportId: "e", Force: true})
	for id, want := range map[string]uint64{"": 1000, "other": 1000, "e": 20} {
		now := ChainTime{Slot: 32 * 1000, SlotsPerEpoch: 32}
		require.Equal(t, want, r.View().HistoryForOthers(r.View().Key(keys[0]), id, now).GetAttestation().GetTarget())
	}
}
