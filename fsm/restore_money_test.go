package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (r *replica) stop() *fsmpb.Stop {
	return r.View().Account(1, testAccount(1).GetAddress()).GetStop()
}

func TestRestoreStopsDepositsForUnexplainedNonces(t *testing.T) {
	t.Parallel()
	for next, stopped := range map[uint64]bool{7: false, 8: true} {
		t.Run(fmt.Sprint("next nonce ", next), func(t *testing.T) {
			t.Parallel()
			r := restored(t, func(*replica) {}, func(r *replica) {
				r.ok(topUp("t", r.addFreeKeys(1)[0], 1e9))
				r.ok(&fsmpb.SignStakeChange{Id: "t", Attempt: signed(6, nil).GetAttempt()})
			})
			r.settled(next, 0)
			r.confirmRestored(0)
			require.Equal(t, stopped, r.stop() != nil, "a deposit and a top-up, and the next nonce is %d", next)
		})
	}
}

func TestRestoreKeepsTheStopOfANewerAccount(t *testing.T) {
	t.Parallel()
	other := testAccount(2)
	r := restored(t, func(*replica) {}, func(r *replica) {
		r.ok(&fsmpb.OpenAccount{Account: other})
		r.ok(&fsmpb.StopAccount{ChainId: 2, Account: other.GetAddress(), Stop: &fsmpb.Stop{Reason: "stolen", Nonce: 9}})
	})
	require.Equal(t, "stolen", r.View().Account(2, other.GetAddress()).GetStop().GetReason())
}

func TestRestoreRemembersSkippedSeedIndexes(t *testing.T) {
	t.Parallel()
	for _, confirmed := range []bool{true, false} {
		t.Run(fmt.Sprint("confirmed=", confirmed), func(t *testing.T) {
			t.Parallel()
			r := restored(t, func(r *replica) { r.addFreeKeys(2) }, nil)
			require.Empty(t, r.View().Meta().GetRestore().GetGaps())
			if confirmed {
				r.settled(7)
				r.confirmRestored(0)
			}
			r.restoreAndBegin("second", snapshot(t, r.View()))
			gaps := r.View().Meta().GetRestore().GetGaps()
			require.Len(t, gaps, 1)
			require.Equal(t, []uint64{2, 2 + IndexLeap}, []uint64{gaps[0].GetFrom(), gaps[0].GetTo()})
		})
	}
}

func TestRestoreQuarantineSurvivesAnUpgrade(t *testing.T) {
	t.Parallel()
	for _, whileOpen := range []bool{true, false} {
		t.Run(fmt.Sprint("while unconfirmed=", whileOpen), func(t *testing.T) {
			t.Parallel()
			r := newReplicaAt(t, SafeguardLevel)
			keys := r.addFreeKeys(2)
			r.ask("p", "p", 1)
			r.ok(remoteIn("", "remote", 1))
			r.restoreAndBegin("r", snapshot(t, r.View()))
			r.settled(7)
			if whileOpen {
				r.ok(&fsmpb.RaiseFeatureLevel{Level: GateLevel})
			}
			r.confirmRestored(100)
			r.ok(&fsmpb.RaiseFeatureLevel{Level: GateLevel})
			export := &fsmpb.ExportKeys{ExportId: "e", Pubkeys: keys[1:], Force: true}
			r.ok(&fsmpb.Tick{ElapsedMs: 99})
			require.ErrorIs(t, r.disclose("p", 1), Refused(RanElsewhere))
			r.refused(KeyInUse, export)
			r.ok(&fsmpb.Tick{ElapsedMs: 1})
			require.Nil(t, r.disclose("p", 1))
			r.ok(export)
		})
	}
}

func TestKeyLostByALevel6RestoreCanBeImported(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, SafeguardLevel)
	key := pubkey(0)
	r.ok(remoteIn("", "remote", 1))
	r.generate(1)
	r.sign(key)
	backup := snapshot(t, r.View())
	r.finish(key)
	r.ok(&fsmpb.ExportKeys{ExportId: "e", Pubkeys: [][]byte{key}, Force: true})
	r.restoreAndBegin("r", backup)
	r.settled(6, 0)
	r.confirmRestored(0)
	r.observe(lost, key)
	require.Equal(t, Imported{false}, r.importNew(key))
	r.ok(&fsmpb.RaiseFeatureLevel{Level: GateLevel})
	require.Equal(t, Imported{true}, r.importNew(key))
}
