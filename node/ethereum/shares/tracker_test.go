package shares

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestScalingMissesNoDuty(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{fsm.DefaultsLevel, fsm.FeatureLevel} {
		for copies := 1; copies <= 2; copies++ {
			w := newPool(t, 24, uint32(copies), level).withPods(2)
			third := w.join()
			fourth := w.join()
			w.run(1)
			w.newLeader() // in the middle of the handover
			w.run(2)
			require.True(t, third.share.Ready && fourth.share.Ready)
			w.requireSteady(copies)
			w.pods[0].state = Leaving
			fourth.state = Leaving
			w.run(3)
			require.True(t, w.pods[0].dead && fourth.dead, "they have left")
			w.requireSteady(copies)
			require.Zero(t, w.missed)
		}
	}
}

type failingSession struct{ Session }

func (failingSession) Propose(context.Context, *fsmpb.Command) (any, error) {
	return nil, errors.New("disk full")
}

func TestFailedCommandIsLoggedOnceAndRepeated(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	var log strings.Builder
	w.shares.cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	working := w.tracker.session
	w.tracker.session = failingSession{working}
	w.pods[0].dead = true
	w.run(1)
	require.Equal(t, 1, strings.Count(log.String(), "pod ns/pod-0: disk full"), log.String())
	w.tracker.session = working
	w.run(1)
	require.Equal(t, "silent", w.stateOf(w.pods[0]))
}

func TestDeadPodLosesItsShare(t *testing.T) {
	t.Parallel()
	for copies := 1; copies <= 2; copies++ {
		w := newWorld(t, uint32(copies))
		victim := w.pods[0]
		victim.dead = true
		w.run(3)
		require.Equal(t, "silent", w.stateOf(victim))
		require.LessOrEqual(t, w.missed, (2-copies)*2*len(victim.from))
		require.Len(t, w.pods[1].from, len(w.keys))
		require.NoError(t, w.check(victim, victim.anyKey(), Attestation), "a wrong suspicion costs nothing")
		w.run(int(dropAfter / w.shares.epoch))
		require.Nil(t, w.View().PoolPod(victim.pod))
	}
}

func TestClientThatCannotSignTakesNothing(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{fsm.DefaultsLevel, fsm.FeatureLevel} {
		w := newPool(t, 24, 1, level).withPods(2)
		bad := w.join()
		bad.broken = true
		for epoch := range 16 {
			if epoch == 8 {
				w.newLeader()
			}
			w.run(1)
			require.False(t, bad.share.Ready)
			require.Zero(t, w.coverage().Unserved)
		}
		require.Equal(t, "failed", w.stateOf(bad))
		bad.broken = false
		w.run(2)
		require.True(t, bad.share.Ready)
		w.requireSteady(1)
		require.Zero(t, w.missed)
	}
}

func TestBeaconNodesRestartOneAfterTheOther(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	for _, c := range w.pods {
		c.broken = true
		w.run(3)
		require.Equal(t, "failed", w.stateOf(c))
		require.False(t, c.share.Ready)
		require.Equal(t, len(w.keys), w.coverage().Lacking)
		require.ErrorIs(t, w.check(c, c.anyKey(), Block), fsm.Refused(PodFailed))
		require.ErrorIs(t, w.newNode().Check(w.View(), &Request{Pod: c.pod, Key: c.anyKey(), Kind: Block}),
			ErrAskLeader)
		c.broken = false
		w.runSeconds(secondsPerSlot + 1)
		require.Equal(t, "ready", w.stateOf(c))
		require.NoError(t, w.check(c, c.anyKey(), Block))
	}
	require.Zero(t, w.missed)
}

func TestFailedPodProposesIfNoOtherCan(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	w.pods[0].broken = true
	w.run(3)
	w.pods[1].state = Down
	w.runSeconds(1)
	require.Equal(t, "failed", w.stateOf(w.pods[0]))
	require.NoError(t, w.check(w.pods[0], w.pods[0].anyKey(), Block))
}

func TestFailedPodProposesIfTheOtherLosesBlocks(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	w.pods[0].broken = true
	w.run(3)
	w.tracker.pods[podIDOf(w.pods[1].pod)].results.Lost.Count = 2
	require.NoError(t, w.check(w.pods[0], w.pods[0].anyKey(), Block))
}

func TestLeavingPodWaitsForOneThatProposes(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	w.tracker.pods[podIDOf(w.pods[1].pod)].results.Lost.Count = 2
	w.pods[0].state = Leaving
	w.run(1)
	require.False(t, w.pods[0].share.Covered)
	w.join()
	w.run(3)
	require.True(t, w.pods[0].share.Covered)
}

func TestPodsAreNotFailedIfNoneWorks(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	for _, c := range w.pods {
		c.broken = true
	}
	w.run(20)
	require.Equal(t, len(w.keys), w.coverage().Unserved)
	w.newLeader()
	w.runSeconds(secondsPerSlot)
	require.Equal(t, len(w.keys), w.coverage().Unserved, "a new leader knows at once")
	for _, c := range w.pods {
		require.Equal(t, "ready", w.stateOf(c))
		c.broken = false
	}
	w.requireSteady(1)
}

func TestPausedPodIsNoCopy(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	w.pause(fsm.PodTarget(w.pods[1].pod))
	w.pods[0].state = Leaving
	w.runSeconds(1)
	require.Equal(t, "failed", w.stateOf(w.pods[1]))
	require.ErrorIs(t, w.check(w.pods[1], w.pods[1].anyKey(), Attestation), fsm.Refused(fsm.Paused))
	require.Equal(t, len(w.keys), w.coverage().Lacking)
	w.run(3)
	require.False(t, w.pods[0].share.Covered)
	require.Zero(t, w.missed)
}

func TestPausedPoolKeepsItsPods(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.pause(fsm.PoolTarget("p"))
	next := w.join()
	w.run(8)
	require.Positive(t, w.missed)
	require.Zero(t, w.coverage().Unserved)
	require.False(t, next.share.Ready, "an update waits for the end of the pause")
	require.Equal(t, len(w.keys), len(w.pods[0].from)+len(w.pods[1].from))
	for _, c := range w.pods {
		require.Equal(t, "ready", w.stateOf(c))
	}
}

func TestSyncCommitteeDutyIsHandedOverToo(t *testing.T) {
	t.Parallel()
	w := newPool(t, 24, 1, fsm.FeatureLevel).withPods(1)
	w.pods[0].syncs = true
	next := w.join()
	w.run(6)
	w.newLeader()
	w.run(6)
	require.True(t, next.share.Ready)
	require.Len(t, w.pods[0].from, len(w.keys))
	next.syncs = true
	w.run(1)
	w.requireSteady(1)
}

func TestSyncMessagesKeepKeysOnlyUpToTheLimit(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	liar := w.join()
	liar.limit = 2
	liar.syncs = true
	most := 0
	for range 12 {
		w.run(3)
		most = max(most, len(liar.from))
		w.join()
	}
	w.run(3)
	require.Greater(t, most, 2)
	require.LessOrEqual(t, len(liar.from), 4)
}

func TestKeyThatIsBeingRemovedCoversNothing(t *testing.T) {
	t.Parallel()
	w := newPool(t, 24, 1, fsm.FeatureLevel).withPods(1)
	first := w.pods[0]
	next := w.join()
	for len(first.from) == len(w.keys) {
		w.runSeconds(1)
	}
	next.state = Leaving
	w.report(next) // The first pod has not yet reported that it has removed keys.
	require.False(t, next.share.Covered)
	w.run(3)
	require.Zero(t, w.missed)
}

func TestFailedPodProposesUntilItsSuccessorCan(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	failed := w.pods[0]
	next := w.pods[1]
	failed.broken = true
	key := failed.anyKey()
	for next.from[key] == 0 {
		w.runSeconds(1)
	}
	require.True(t, w.attest(next, key, w.shares.slotAt(w.now)))
	w.runSeconds(1)
	require.NoError(t, w.check(failed, key, Block))
	w.run(2)
	require.ErrorIs(t, w.check(failed, key, Block), fsm.Refused(PodFailed))
}

func TestPodWithEmptyShareBorrowsAKey(t *testing.T) {
	t.Parallel()
	w := newPool(t, 1, 1, fsm.FeatureLevel).withPods(1)
	for range 5 {
		w.join().broken = true
	}
	w.run(8)
	for _, c := range w.pods[1:] {
		require.False(t, c.share.Ready)
		require.Len(t, c.from, 1)
		c.broken = false
	}
	w.run(2)
	for _, c := range w.pods {
		require.True(t, c.share.Ready)
	}
	w.requireSteady(1)
	require.Zero(t, w.missed)
}

func TestKeysWithoutDutiesNeedOnlyBeLoaded(t *testing.T) {
	t.Parallel()
	w := newPool(t, 24, 1, fsm.FeatureLevel)
	w.run(1)
	require.Equal(t, len(w.keys), w.coverage().Unserved, "nothing is known of these keys")
	for range 3 {
		w.join().broken = true
		w.run(1)
	}
	for _, c := range w.pods {
		require.True(t, c.share.Ready)
	}
	w.requireSteady(1)
}

func TestExtraCopiesRespectTheLimit(t *testing.T) {
	t.Parallel()
	w := newPool(t, 24, 1, fsm.FeatureLevel)
	w.join().limit = 16
	w.join().limit = 16
	w.withPods(0)
	w.pods[0].broken = true
	w.run(4)
	require.Len(t, w.pods[1].from, 16)
	require.Equal(t, 8, w.coverage().Unserved)
}

func TestNewLeaderTrustsAPodOnlyUpToItsLimit(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	liar := w.join()
	liar.limit = 2
	w.run(6)
	claimAll := func() (allowed int) {
		for _, key := range w.keys {
			liar.from[validator.PublicKey(key)] = 1 << 32
		}
		w.report(liar)
		w.report(liar)
		for _, key := range w.keys {
			if w.check(liar, validator.PublicKey(key), Attestation) == nil {
				allowed++
			}
		}
		return allowed
	}
	require.Equal(t, 2, claimAll())
	w.newLeader()
	require.ErrorIs(t, w.check(liar, w.pods[0].anyKey(), Attestation), ErrAskLeader, "the pod has not reported yet")
	require.Equal(t, 4, claimAll())
	own := validator.PublicKey(w.shares.Of(w.View().PoolPod(liar.pod))[0])
	early := &Request{Pod: liar.pod, Key: own, Kind: Attestation, Slot: w.shares.slotAt(w.now) + slotsAhead + 1}
	require.ErrorIs(t, w.shares.Check(w.View(), early), fsm.Refused(fsm.RefuseSlot(0, 0).Code))
}

func TestGroupsAreCountedAndChecked(t *testing.T) {
	t.Parallel()
	w := newPool(t, 24, 2, fsm.FeatureLevel)
	w.configure(func(s *fsmpb.PoolSettings) { s.Groups = []string{"a", "b"} })
	for _, group := range []string{"a", "a", "a", "b"} {
		w.join().group = group
	}
	w.withPods(0)
	require.Zero(t, w.coverage().OneGroup)
	require.Len(t, w.pods[3].from, len(w.keys))
	w.pods[3].broken = true
	w.run(5)
	require.Equal(t, len(w.keys), w.coverage().OneGroup)
	require.Zero(t, w.coverage().Lacking)
	require.Zero(t, w.missed)
	w.pods[0].group = "c"
	w.runSeconds(1)
	require.Contains(t, w.pods[0].share.Reason, `no group "c"`)
}

func TestPodOfARemovedNamespaceIsRemoved(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.configure(func(s *fsmpb.PoolSettings) { s.Namespaces = []string{"other"} })
	w.tracker.check(t.Context())
	require.ErrorIs(t, w.check(w.pods[0], w.pods[0].anyKey(), OtherMessage), fsm.Refused(fsm.NotHolder))
}

func TestConflictingRequestCountsOnlyForItsPod(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	w.runSeconds(secondsPerSlot)
	first := Request{Pod: w.pods[0].pod, Key: w.pods[0].anyKey(), Kind: Block, Slot: w.shares.slotAt(w.now)}
	other := first
	other.Root[0] = 1
	require.False(t, w.shares.Asked(&first))
	require.False(t, w.shares.Asked(&first))
	require.True(t, w.shares.Asked(&other))
	other.Pod = w.pods[1].pod
	require.False(t, w.shares.Asked(&other))
	w.shares.Answered(&first, true)
	w.shares.Answered(&other, false)
	require.Equal(t, []SignedBlock{{first.Slot, "ns", "pod-0", "pod-0"}}, w.shares.SignedBlocks())
}

func TestPauseKeepsAPodsSignedBlocks(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	c := w.pods[0]
	w.answer(&Request{Pod: c.pod, Key: c.anyKey(), Kind: Block, Slot: w.shares.slotAt(w.now)})
	w.pause(fsm.PodTarget(c.pod))
	require.Len(t, w.shares.SignedBlocks(), 1)
}

func TestOldAttestationDoesNotProveThatAPodWorks(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.answer(&Request{
		Pod:  w.pods[0].pod,
		Key:  w.pods[0].anyKey(),
		Kind: Attestation,
		Slot: w.shares.slotAt(w.now) - 2*slotsPerEpoch,
	})
	require.Empty(t, w.shares.TakeAnswers())
}

func TestOutageOfTheClusterDropsNoPod(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.now = w.now.Add(time.Hour)
	w.newLeader()
	before := w.Index
	w.tracker.check(w.Context())
	for _, c := range w.pods {
		had := len(c.from)
		w.report(c)
		w.report(c)
		require.Len(t, c.from, had)
		require.True(t, c.share.Ready)
	}
	require.Equal(t, before, w.Index)
}

func TestPodsKeepTheirKeysWhenThePoolIsNoLongerShared(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.configure(func(s *fsmpb.PoolSettings) { s.Copies = 0 })
	w.run(3)
	w.newLeader()
	w.run(8)
	require.Zero(t, w.missed)
}

// A leader that was paused for an hour finds every pod silent.
func TestFormerLeaderChangesNoPod(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	former := w.tracker
	w.now = w.now.Add(time.Hour)
	w.newLeader()
	for range 2 * minSilence / checkEvery {
		w.now = w.now.Add(checkEvery)
		former.check(t.Context())
	}
	for _, c := range w.pods {
		require.True(t, isReady(w.View().PoolPod(c.pod)))
	}
	_, err := former.Report(t.Context(), &Report{Pool: "p", State: Up, Pod: w.join().pod})
	require.ErrorIs(t, err, fsm.Refused(fsm.StaleSession))
}

func TestSharedPoolHasOneSharePerPodName(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	twin := &Report{Pool: "p", State: Up, Pod: &fsmpb.Pod{Namespace: "ns", Name: "pod-0", Uid: "other"}}
	_, err := w.shares.Report(t.Context(), twin)
	require.ErrorIs(t, err, fsm.Refused(fsm.InUse))
	w.pods[0].dead = true
	w.run(1)
	_, err = w.shares.Report(t.Context(), twin)
	require.NoError(t, err)
	require.Nil(t, w.View().PoolPod(w.pods[0].pod))
}

func TestSlowedPodKeepsItsShareAndStepsDownButNotUp(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	report := func(p *fsmpb.Pod, state string) error {
		_, err := w.shares.Report(t.Context(), &Report{Pool: "p", State: state, Pod: p, IsSlowed: true})
		return err
	}
	member := w.pods[0].pod
	slowed := fsm.Refused("too-many-changes")
	require.NoError(t, report(member, Up))
	require.ErrorIs(t, report(&fsmpb.Pod{Namespace: "ns", Name: "new", Uid: "new"}, Up), slowed)
	require.NoError(t, report(member, Leaving))
	require.ErrorIs(t, report(member, Down), slowed)
	require.ErrorIs(t, report(member, Up), slowed)
	require.NoError(t, report(member, Left))
	require.Nil(t, w.View().PoolPod(member))
}

// BenchmarkLeader has 100,000 keys with two copies on 100 pods. An operation is a second of the
// leader's work, without HTTP.
func BenchmarkLeader(b *testing.B) {
	w := newPool(b, 100_000, 2, fsm.FeatureLevel)
	w.shares.slot = 12 * time.Second
	w.shares.epoch = 384 * time.Second
	var reports []*Report
	for range 100 {
		reports = append(reports, &Report{Pool: "p", Pod: w.join().pod, State: Up})
		w.Must(fsmpb.NewCommand(&fsmpb.SetPoolPod{
			Pool: "p", Pod: &fsmpb.PoolPod{Pod: reports[len(reports)-1].Pod, State: fsmpb.PoolPod_STATE_READY},
		}))
	}
	second := func() {
		w.now = w.now.Add(time.Second)
		w.tracker.check(b.Context())
		for _, r := range reports {
			share, err := w.shares.Report(b.Context(), r)
			require.NoError(b, err)
			r.Loaded = share.Keys
			if share.Keys != nil {
				r.LoadedVersion = share.ShareVersion
				r.ShareVersion = share.ShareVersion
			}
		}
		w.shares.Coverage()
	}
	for range minSilence / time.Second {
		second()
	}
	b.Run("at rest", func(b *testing.B) {
		for b.Loop() {
			second()
		}
	})
	b.Run("a pod joins", func(b *testing.B) {
		for b.Loop() {
			reports = slices.Insert(reports, 0, &Report{Pool: "p", Pod: w.join().pod, State: Up})
			second()
		}
	})
}
