package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func noKeystores(s *fsmpb.PoolSettings) { s.NoKeystores = true }

func (r *replica) pauseFor(list ...*fsmpb.PauseTarget) {
	r.t.Helper()
	r.ok(&fsmpb.PauseSigning{Targets: list, Reason: "why"})
}

// disclose asks for keystores, and returns why they are withheld from a pod that holds the keys.
func (r *replica) disclose(name string, n uint32) *Refusal {
	r.t.Helper()
	got, _ := r.ok(&fsmpb.Allocate{Pod: testPod(name, name), Keys: n, Disclose: true}).(Allocated)
	require.Nil(r.t, got.Request)
	last := r.View().AuditBy(r.View().Meta().GetNextAudit())
	require.Equal(r.t, got.Withheld == nil, last.GetAction() == "key.disclose" && last.GetIndex() == r.index)
	return got.Withheld
}

func TestPausedKeyIsNotAssigned(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.addFreeKeys(3)
	r.pauseFor(KeyTarget(keys[0]))
	r.ok(remoteIn("", "remote", 1))
	require.Equal(t, keys[1:2], r.keysOf("remote"))

	r.ask("files", "1", 2)
	require.Empty(t, r.keysOf("files"))
	require.Zero(t, r.View().Shortfall(), "no stake is paid in place of a paused key")
	require.NotNil(t, r.View().AwaitedPause(0))
	r.pauseFor(KeyTarget(keys[2]))
	require.Empty(t, r.View().Request("ns", "files").GetReserved())
	r.withdraw("files")

	r.ok(remoteIn("", "remote", 2))
	require.Equal(t, [][]byte{keys[1], keys[0]}, r.keysOf("remote"), "its healthy keys must not wait for a paused one")
}

func TestSuccessorLeavesAPausedKeyBehind(t *testing.T) {
	t.Parallel()
	for paused, name := range []string{"the first key", "the last key"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			keys := r.addFreeKeys(3)
			r.ask("p", "1", 2)
			r.ok(&fsmpb.Allocate{Pod: testPod("p", "2"), Keys: 2, SlashingProtection: true})
			r.pauseFor(KeyTarget(keys[paused]))
			r.free("p", proof(), 100)
			require.Equal(t, "1", r.holder(keys[paused]), "the paused key could go to another pod, so the wait applies")
			r.ok(&fsmpb.Tick{ElapsedMs: 100})
			require.Equal(t, [][]byte{keys[1-paused], keys[2]}, r.keysOf("p"))
		})
	}
}

func (r *replica) ranElsewhere(key []byte, checkChain bool) {
	r.t.Helper()
	r.ok(&fsmpb.ObserveActivity{Epoch: 100, Active: r.finding(key)})
	require.True(r.t, r.View().Key(key).GetPaused())
	r.ok(&fsmpb.ResumeSigning{
		Targets: targets(KeyTarget(key)), ConfirmStopped: true, WaitMs: 100, CheckChain: checkChain,
	})
}

func TestKeyThatRanElsewhereWaitsBeforeAKeystore(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("shared", sharedAt(1))
	shared := r.payPools()[0]
	held := r.addFreeKeys(1)[0]
	r.ok(remoteIn("", "remote", 1))
	r.ranElsewhere(held, false)
	r.ranElsewhere(shared, false)
	r.requireKeys(DefaultPool, stateHeld, held)
	r.requireKeys("shared", stateShared, shared)

	r.refused(KeyInUse, &fsmpb.MoveKeys{Pubkeys: [][]byte{shared}})
	r.putPool("shared")
	r.free("remote", nil, 0)
	require.Equal(t, 2, r.keysIn(stateQuarantined))
	r.ok(&fsmpb.Tick{ElapsedMs: 100})
	require.Equal(t, 2, r.keysIn(stateFree))
}

// Below SafeguardLevel, a pod could be assigned a key that runs elsewhere.
func TestUpgradeWithholdsPausedKeys(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, PoolLevel)
	keys := r.addFreeKeys(3)
	r.ok(&fsmpb.ObserveActivity{Epoch: 100, Active: r.finding(keys[0])})
	r.ask("p", "p", 1)
	r.pauseFor(KeyTarget(keys[1]))
	r.refused(FeatureRefused, &fsmpb.PutPool{Name: "a", Settings: poolSettings(1, noKeystores)})
	r.ok(&fsmpb.RaiseFeatureLevel{Level: SafeguardLevel})

	r.ask("q", "q", 1)
	require.Equal(t, keys[2:], r.keysOf("q"))
	r.ok(&fsmpb.ResumeSigning{Targets: targets(KeyTarget(keys[0])), ConfirmStopped: true, WaitMs: 100})
	require.ErrorIs(t, r.disclose("p", 1), Refused(RanElsewhere))
	r.ok(&fsmpb.Tick{ElapsedMs: 100})
	require.Nil(t, r.disclose("p", 1))
}

func TestRestorePausesAKey(t *testing.T) {
	t.Parallel()
	t.Run("during its check on the chain", func(t *testing.T) {
		t.Parallel()
		r := newReplica(t)
		key := r.addFreeKeys(1)[0]
		r.ranElsewhere(key, true)
		require.Nil(t, r.restoreBackup("r", snapshot(t, r.View()), MaxStagePart).Refusal)
		require.NoError(t, r.View().Check())
		require.Equal(t, fsmpb.Pause_CAUSE_RUNS_ELSEWHERE, r.View().Pause(KeyTarget(key)).GetCause())
	})

	t.Run("used elsewhere since the backup", func(t *testing.T) {
		t.Parallel()
		exportAndImport := func(r *replica, key []byte) {
			r.ok(&fsmpb.ExportKeys{ExportId: "e", Pubkeys: [][]byte{key}})
			r.importNew(key)
		}
		for name, c := range map[string]struct {
			since  func(*replica, []byte)
			holder string
		}{
			"imported again": {since: exportAndImport},
			"not yet quiet":  {since: func(r *replica, key []byte) { r.ranElsewhere(key, true) }},
			"confirmed as stopped": {holder: "1", since: func(r *replica, key []byte) {
				exportAndImport(r, key)
				r.confirm(key, 0)
			}},
			"still waiting": {since: func(r *replica, key []byte) {
				exportAndImport(r, key)
				r.confirm(key, 100)
			}},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				r := newReplica(t)
				key := r.addFreeKeys(1)[0]
				backup := snapshot(t, r.View())
				c.since(r, key)
				r.restoreAndBegin("r", backup)
				r.settled(10)
				r.confirmRestored(0)
				r.ask("p", "1", 1)
				require.Equal(t, c.holder, r.holder(key))
				r.ok(&fsmpb.ResumeSigning{Targets: targets(KeyTarget(key)), ConfirmStopped: true})
				require.Equal(t, "1", r.holder(key))
			})
		}
	})

	t.Run("exported and missing from the backup", func(t *testing.T) {
		t.Parallel()
		for name, importAgain := range map[string]bool{"exported": false, "imported again": true} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				r := newReplica(t)
				withoutKey := snapshot(t, r.View())
				key := r.addFreeKeys(1)[0]
				withKey := snapshot(t, r.View())
				r.ok(&fsmpb.ExportKeys{ExportId: "e", Pubkeys: [][]byte{key}})
				if importAgain {
					r.importNew(key)
				}
				r.restoreAndBegin("older", withoutKey)
				r.restoreAndBegin("newer", withKey)
				r.settled(10)
				r.ok(&fsmpb.ConfirmRestore{Number: 2, Proof: proof()})
				r.ask("p", "1", 1)
				require.Empty(t, r.holder(key))
				r.ok(&fsmpb.ResumeSigning{Targets: targets(KeyTarget(key)), ConfirmStopped: true})
				require.Equal(t, "1", r.holder(key))
			})
		}
	})
}

func TestPoolWithoutKeystoresKeepsItsSecrets(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("a")
	r.putPool("b", noKeystores)
	r.ok(inPool("a", "p", 2))
	keys := r.payPools()
	r.free("p", proof(), 0)
	r.ok(inPool("a", "waiting", 3))

	r.putPool("a", noKeystores)
	require.Nil(t, r.View().Request("ns", "waiting"))
	require.Empty(t, r.toSign())
	r.refused(NoKeystores, inPool("a", "p", 1))
	r.refused(NoKeystores, &fsmpb.ExportKeys{ExportId: "e", Pubkeys: keys, Force: true})
	r.refused(NoKeystores, &fsmpb.MoveKeys{Pubkeys: keys})
	r.ok(&fsmpb.MoveKeys{Pubkeys: keys[:1], Pool: "b"})
	r.ok(remoteIn("a", "remote", 1))
	require.Zero(t, r.View().Pool("a").GetKeystoresAllowedWallMs())

	r.putPool("a")
	require.Equal(t, r.wall, r.View().Pool("a").GetKeystoresAllowedWallMs())
	require.Equal(t, "tester", r.View().Pool("a").GetKeystoresAllowedBy())
}

func TestQuarantineEndKeepsTheLaterProof(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, PoolLevel)
	key := r.addFreeKeys(1)[0]
	r.ok(&fsmpb.ObserveActivity{Epoch: 100, Active: r.finding(key)})
	r.ask("p", "1", 1)
	r.ok(&fsmpb.RaiseFeatureLevel{Level: SafeguardLevel})
	r.free("p", proof(), 60_000)
	r.ok(&fsmpb.Tick{ElapsedMs: 50_000})
	r.ok(&fsmpb.ResumeSigning{Targets: targets(KeyTarget(key)), ConfirmStopped: true})
	r.ok(&fsmpb.Tick{ElapsedMs: 10_000})
	r.requireKeys(DefaultPool, stateFree, key)
	require.EqualValues(t, 51, r.View().Key(key).GetProvenSecond())
}
