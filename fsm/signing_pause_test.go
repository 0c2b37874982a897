package fsm

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func targets(list ...*fsmpb.PauseTarget) []*fsmpb.PauseTarget { return list }

func (r *replica) finding(pubkey []byte) []*fsmpb.ObserveActivity_Finding {
	return []*fsmpb.ObserveActivity_Finding{{Pubkey: pubkey, ProvenWallMs: r.View().Key(pubkey).GetProvenWallMs()}}
}

func (r *replica) confirmWithCheck(pubkey []byte, wait uint64) {
	r.t.Helper()
	r.ok(&fsmpb.ConfirmStopped{
		Pubkey:     pubkey,
		Fence:      r.View().Key(pubkey).GetFence(),
		Proof:      proof(),
		WaitMs:     wait,
		CheckChain: true,
	})
}

func TestPauseStopsSigningUntilResume(t *testing.T) {
	t.Parallel()
	p := testPod("p", "1")
	for _, target := range targets(AllTarget(), PoolTarget(DefaultPool), PodTarget(p), KeyTarget(pubkey(0))) {
		t.Run(target.GetScope().String(), func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			keys := r.unused(2)
			r.ok(&fsmpb.AllocateToSigner{Pod: p, Keys: 1})
			require.Empty(t, r.decide(320, vote(9, 320)))
			r.refused(NotFound, &fsmpb.PauseSigning{
				Targets: targets(target, PodTarget(testPod("typo", ""))),
				Reason:  "why",
			})
			r.ok(&fsmpb.PauseSigning{Targets: targets(KeyTarget(keys[1])), Reason: "another key"})
			require.Empty(t, r.decide(321, proposal(321, 1)))

			r.ok(&fsmpb.PauseSigning{Targets: targets(target), Reason: "why"})
			require.Equal(t, Paused, r.decide(352, vote(10, 352)))
			require.Equal(t, Paused, r.decide(352, proposal(352, 1)))
			_, final := r.View().ForeseeSignature(p, keys[0], vote(9, 320))
			require.False(t, final, "a repeat is refused too, but only the leader knows whether the pause lasts")

			r.ok(&fsmpb.ResumeSigning{Targets: targets(target)})
			require.Empty(t, r.decide(352, vote(10, 352)))
			require.NotNil(t, r.View().Pause(KeyTarget(keys[1])))
		})
	}
}

func TestQuarantineWaitsForTheChain(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := pubkey(100)
	r.importNew(key)
	r.confirmWithCheck(key, 0)
	r.ask("a", "1", 1)
	r.passSlots(200)
	require.Empty(t, r.holder(key))

	first := r.finding(key)
	r.ok(&fsmpb.ObserveActivity{Epoch: 5, Active: first})
	r.ok(&fsmpb.ObserveActivity{Epoch: 9, Quiet: first})
	require.True(t, IsContradicted(r.View().Key(key)), "silence does not mend a wrong confirmation")
	require.Zero(t, r.View().Shortfall(), "no stake is paid in its place")
	r.refused(KeyInUse, &fsmpb.ExportKeys{ExportId: "e", Pubkeys: [][]byte{key}})

	r.confirmWithCheck(key, 2*slotMS)
	r.ok(&fsmpb.ObserveActivity{Epoch: 9, Quiet: first})
	require.True(t, WaitsForChain(r.View().Key(key)), "the finding is about the earlier confirmation")
	r.ok(&fsmpb.ObserveActivity{Epoch: 12, Quiet: r.finding(key)})
	require.Empty(t, r.holder(key), "the usual wait still applies")
	r.passSlots(2)
	require.Equal(t, "1", r.holder(key))
}

func TestConfirmStoppedCanSkipTheChainCheck(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.importNew(pubkey(100))
	r.confirmWithCheck(pubkey(100), 0)
	r.confirm(pubkey(100), 0)
	require.Equal(t, 1, r.keysIn(fsmpb.KeyState_KEY_STATE_FREE))
}

func TestKeyThatRunsElsewhereIsPaused(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.unused(2)
	r.ok(&fsmpb.AllocateToSigner{Pod: testPod("p", "1"), Keys: 1})
	r.ask("files", "2", 1)
	require.Empty(t, r.decide(320, vote(9, 320)))
	r.ok(&fsmpb.ObserveActivity{Epoch: 10, Active: slices.Concat(r.finding(keys[0]), r.finding(keys[1]))})
	require.Empty(t, slices.Collect(r.View().Pauses()), "signed here, and by the pod with the keystore")

	found := &fsmpb.ObserveActivity{Epoch: 11, Active: r.finding(keys[0])}
	paused := targets(KeyTarget(keys[0]))
	r.ok(&fsmpb.PauseSigning{Targets: paused, Reason: "earlier"})
	r.ok(found)
	r.ok(&fsmpb.PauseSigning{Targets: paused, Reason: "later"})
	r.refused(WrongState, &fsmpb.ResumeSigning{Targets: paused})
	require.Equal(t, Paused, r.decide(420, vote(12, 420)))

	r.ok(&fsmpb.ResumeSigning{Targets: paused, ConfirmStopped: true})
	r.ok(found)
	require.Equal(t, LowWatermark, r.decide(420, vote(12, 420)), "the other client may have signed in this epoch")
	r.passSlots(32)
	require.Empty(t, r.decide(452, vote(13, 452)))
}

func TestPoolPausesItselfWhenAKeyIsSlashed(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := pubkeys(100, 3)
	for i, name := range []string{"careful", "careful", "other"} {
		r.ok(&fsmpb.PutPool{Name: name, Settings: &fsmpb.PoolSettings{
			Namespaces: []string{"ns"}, External: true, WithdrawalAddress: hash32(1)[:addressLength], AmountGwei: 32e9,
			PauseOnSlashing: name == "careful",
		}})
		c := importOf(keys[i])
		c.Pool = name
		r.ok(c)
	}
	observe := func(i int, status string) *fsmpb.Pause {
		r.ok(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{{Pubkey: keys[i], Status: status}}})
		return r.View().PauseOf(nil, r.View().Key(keys[i]))
	}
	require.Nil(t, observe(0, "active_slashed"), "it came slashed")
	require.Nil(t, observe(1, "active_ongoing"))
	require.Equal(t, fsmpb.Pause_CAUSE_SLASHING, observe(1, "active_slashed").GetCause())
	require.Nil(t, observe(2, "active_ongoing"))
	require.Nil(t, observe(2, "active_slashed"))
	r.ok(&fsmpb.ResumeSigning{Targets: targets(PoolTarget("careful"))})
	require.Nil(t, observe(1, "exited_slashed"), "one slashing pauses once")
}

func TestRestoreResumesAndFreesNothing(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.unused(1)[0]
	imported := pubkey(100)
	r.importNew(imported)
	r.confirmWithCheck(imported, 0)
	r.ok(&fsmpb.PauseSigning{Targets: targets(KeyTarget(key)), Reason: "before the backup"})
	backup := snapshot(t, r.View())
	r.ok(&fsmpb.PauseSigning{Targets: targets(AllTarget()), Reason: "after it"})
	require.Nil(t, r.restoreBackup("r", backup, 1<<20).Refusal)
	require.Len(t, slices.Collect(r.View().Pauses()), 2)
	k := r.View().Key(imported)
	require.True(t, IsQuarantinedSinceImport(k) && k.GetProof() == nil, "it needs its own confirmation: %v", k)
}

func drawTargets(t *rapid.T, w *stateCopy) []*fsmpb.PauseTarget {
	all := targets(AllTarget(), PoolTarget(DefaultPool), PodTarget(drawPod(t)), &fsmpb.PauseTarget{Name: "no scope"})
	for _, key := range slices.Sorted(maps.Keys(w.keys)) {
		all = append(all, KeyTarget([]byte(key)))
	}
	return rapid.SliceOfN(rapid.SampledFrom(all), 0, 2).Draw(t, "targets")
}

func drawPause(t *rapid.T, w *stateCopy) proto.Message {
	if oneIn(t, 2, "resume") {
		return &fsmpb.ResumeSigning{Targets: drawTargets(t, w), ConfirmStopped: rapid.Bool().Draw(t, "confirm")}
	}
	return &fsmpb.PauseSigning{
		Targets: drawTargets(t, w),
		Reason:  rapid.SampledFrom([]string{"a", "b", ""}).Draw(t, "reason"),
	}
}

func drawActivity(t *rapid.T, w *stateCopy) proto.Message {
	c := &fsmpb.ObserveActivity{Epoch: rapid.Uint64Range(0, 10).Draw(t, "epoch")}
	for _, key := range append(slices.Sorted(maps.Keys(w.keys)), "unknown") {
		f := &fsmpb.ObserveActivity_Finding{Pubkey: []byte(key), ProvenWallMs: w.keys[key].GetProvenWallMs()}
		switch rapid.IntRange(0, 5).Draw(t, "finding") {
		case 0:
			f.ProvenWallMs++
			fallthrough
		case 1, 2:
			c.Quiet = append(c.Quiet, f)
		case 3:
			c.Active = append(c.Active, f)
		}
	}
	return c
}

// observeActivity updates the ledger for what the chain shows about imported keys.
func (l *ledger) observeActivity(c *fsmpb.ObserveActivity, before *stateCopy) {
	for i, f := range slices.Concat(c.GetActive(), c.GetQuiet()) {
		k := l.imports[string(f.GetPubkey())]
		proven := before.keys[string(f.GetPubkey())].GetProvenWallMs()
		if k != nil && k.unchecked && !k.active && f.GetProvenWallMs() == proven {
			k.active = i < len(c.GetActive())
			k.unchecked = k.active
		}
	}
}

// requireUnpaused checks that no pause covers a signature that was allowed.
func requireUnpaused(t rapid.TB, before *stateCopy, p *fsmpb.Pod, key []byte) {
	t.Helper()
	for _, name := range []string{
		"all", "pool " + before.poolOf[string(key)], "pod " + p.FullName(), "key " + hexName(key),
	} {
		require.NotContains(t, before.pauses, name, "signed although paused")
	}
}
