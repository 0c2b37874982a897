package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func confirmStop(name, uid string, waitMS uint64) *fsmpb.Release {
	return &fsmpb.Release{Namespace: "ns", Pod: name, PodUid: uid, Proof: proof(), WaitMs: waitMS}
}

func (r *replica) retireByForce(keys ...[]byte) {
	r.t.Helper()
	r.ok(&fsmpb.RetireKeys{Pubkeys: keys, Reason: RetiredOperator, Force: true})
}

func TestFormerHolderNeedsOperatorConfirmation(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{HistoryLevel, GenesisLevel} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			r := newReplicaAt(t, level)
			key := r.addFreeKeys(1)[0]
			r.ask("a", "1", 1)
			r.retireByForce(key)
			for _, p := range []*fsmpb.Proof{
				nil, {Kind: fsmpb.Proof_KIND_CALLER}, {Kind: fsmpb.Proof_KIND_POD_TERMINATED},
			} {
				r.refused(NotFound, &fsmpb.Release{Namespace: "ns", Pod: "a", PodUid: "1", Proof: p})
			}
			r.ask("a", "1", 1)
			r.ok(&fsmpb.Release{Namespace: "ns", Pod: "a", PodUid: "1"})
			r.refused(NotFound, confirmStop("a", "2", 0))
			require.Len(t, listedKeystores(r.View()), 1,
				"neither a withdrawal nor another pod with its name shows that the pod has stopped")
			r.ok(confirmStop("a", "1", 0))
			require.Nil(t, r.View().Pause(KeyTarget(key)))
		})
	}
}

func TestReleaseForgetsAPodThatStoppedBeforeTheUpgrade(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, HistoryLevel)
	key := r.addFreeKeys(2)[0]
	r.ask("a", "1", 2)
	r.ok(&fsmpb.PauseSigning{Targets: targets(KeyTarget(key)), Reason: "leaked"})
	r.retireByForce(key)
	r.free("a", proof(), 0)
	r.ask("a", "2", 1)
	r.refused(NotFound, confirmStop("a", "1", 0))

	r.ok(&fsmpb.RaiseFeatureLevel{Level: GenesisLevel})
	r.ok(confirmStop("a", "1", 0))
	require.Empty(t, listedKeystores(r.View()))
	require.Equal(t, "had its keystore in pod ns/a (UID 1) until it stopped; also: leaked",
		r.View().Pause(KeyTarget(key)).GetReason())
	require.Equal(t, fsmpb.AllocationState_ALLOCATION_STATE_HELD, r.View().Allocation("ns", "a").GetState())
}

func TestKeyWithTwoFormerHoldersWaitsForBoth(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.unused(1)[0]
	empty := r.View()
	r.ask("a", "1", 1)
	withFirst := r.View()
	r.free("a", proof(), 0)
	r.ask("a", "2", 1)
	r.restoreAndConfirm(withFirst)
	r.restoreAndConfirm(empty)
	require.Len(t, listedKeystores(r.View()), 2)

	r.ok(confirmStop("a", "2", 500))
	require.Equal(t, []keystore{{key: hexName(key), pod: "ns/a 1"}}, listedKeystores(r.View()))
	r.ok(confirmStop("a", "1", 0))
	require.Empty(t, listedKeystores(r.View()))
	r.ok(&fsmpb.ResumeSigning{Targets: targets(KeyTarget(key)), ConfirmStopped: true, WaitMs: 500})
	r.ok(&fsmpb.Tick{ElapsedMs: 499})
	require.Zero(t, r.keysIn(stateFree))
	r.ok(&fsmpb.Tick{ElapsedMs: 1})
	require.Equal(t, 1, r.keysIn(stateFree))
}

// The pause must stay after the pod has stopped, because only a resume checks on the chain whether
// the key still signs.
func TestPauseAfterARestoreOutlastsItsPod(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{HistoryLevel, GenesisLevel} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			r := newReplicaAt(t, level)
			key := r.unused(1)[0]
			backup := r.View()
			r.ask("a", "1", 1)
			r.restoreAndConfirm(backup)
			r.ok(&fsmpb.RaiseFeatureLevel{Level: GenesisLevel})
			r.ok(confirmStop("a", "1", 500))
			require.Empty(t, listedKeystores(r.View()))
			require.NotNil(t, r.View().Pause(KeyTarget(key)))
			r.ok(&fsmpb.ResumeSigning{Targets: targets(KeyTarget(key)), ConfirmStopped: true, CheckChain: true})
			require.True(t, WaitsForChain(r.View().Key(key)))
		})
	}
}

func TestSecondRestoreKeepsTheOperatorsReason(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.unused(1)[0]
	first := r.View()
	r.ask("a", "1", 1)
	r.restoreAndConfirm(first)
	second := r.View()
	r.ok(&fsmpb.PauseSigning{Targets: targets(KeyTarget(key)), Reason: "leaked"})
	r.restoreAndConfirm(second)
	r.ok(confirmStop("a", "1", 0))
	require.Equal(t, "had its keystore in pod ns/a (UID 1) until it stopped; also: leaked",
		r.View().Pause(KeyTarget(key)).GetReason())
}

func TestFormerHolderIsNotClearedByAReleaseWithoutProof(t *testing.T) {
	t.Parallel()
	for _, p := range []*fsmpb.Proof{nil, proof()} {
		t.Run(fmt.Sprint("proof=", p != nil), func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			key := r.addFreeKeys(2)[0]
			r.ask("a", "1", 1)
			r.retireByForce(key)
			r.ok(&fsmpb.AllocateToSigner{Pod: testPod("a", "1"), Keys: 2})
			r.ok(&fsmpb.Release{
				Namespace: "ns",
				Pod:       "a",
				PodUid:    "1",
				Fence:     r.View().Allocation("ns", "a").GetFence(),
				Proof:     p,
			})
			require.Equal(t, p == nil, r.View().Pause(KeyTarget(key)) != nil)
		})
	}
}

func TestKeyHistoryNamesThePodAfterEachRestore(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	backup := snapshot(t, r.View())
	key := r.unused(1)[0]
	r.ask("a", "1", 1)
	for _, id := range []string{"first", "second"} {
		r.restoreAndBegin(id, backup)
		r.ok(&fsmpb.PauseSigning{Targets: targets(AllTarget()), Reason: "before the key arrives"})
		var former []*fsmpb.Key
		for k := range r.View().FormerHolders() {
			former = append(former, k)
		}
		require.Len(t, former, 1, "the pod can sign even if the cluster lacks the key")
		require.Equal(t, key, former[0].GetPubkey())
		require.Equal(t, NoPool, r.View().PoolOf(former[0]), "a pause of the default pool must not name the pod")

		r.ok(search(0, 1, true, 0))
		restore := "restore.finish " + r.View().Meta().GetClusterId()
		require.Equal(t, []string{restore, "signing.pause key K", "key.adopt K"}, r.recordsOfKey(key, 0))
		require.Contains(t, r.View().RecordsOfKey(r.View().Key(key)).Records[1].GetDetail(), "pod ns/a (UID 1)")
	}
}

// The pool stopped counting the key when it dropped the key's unsigned deposit.
func TestThirdPartyKeyCountsForItsPoolOnReturn(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("a", maxKeys(1))
	r.ok(inPool("a", "p", 1))
	r.generate(1)
	key := r.toSign()[0]
	r.observe(foreign, key)
	r.withdraw("p")
	returning := importOf(key)
	returning.Pool = "a"
	r.ok(returning)
	r.confirm(key, 0)

	r.ok(inPool("a", "p", 2))
	r.generate(1)
	require.Empty(t, r.toSign(), "the pool pays for a key beyond its limit")
}
