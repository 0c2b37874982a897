package servertest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

func withTwins(t *testing.T, name string, test func(w *twinWorld, first, second *twin)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		withFakeTime(t, func(h *harness) { test(newTwinWorld(h)) })
	})
}

func TestTwinFaultNamesItsPodUntilRepaired(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		defects     defects
		epochs      int
		code, fault string
		twinsSole   int64
	}{
		"no beacon node": {defects{noBeaconNode: true}, 3, "pod-failed", "no-attestations", 4},
		"no blocks":      {defects{skipsBlocks: true}, 6, "pod-skips-duties", "skips-blocks", 4},
		"one key":        {defects{skipsKeys: true}, 6, "pod-skips-duties", "skips-keys", 3},
		"no sync duties": {defects{skipsSync: true}, 6, "pod-skips-duties", "skips-sync", 4},
		"stale head":     {defects{staleHead: true}, 5, "votes-wrong", "wrong-votes", 4},
		"wrong target":   {defects{wrongTarget: true}, 5, "votes-wrong", "wrong-votes", 4},
	} {
		withTwins(t, name, func(w *twinWorld, first, second *twin) {
			first.defects = c.defects
			w.run(c.epochs)
			require.Equal(w, []string{c.code + " ns/first"}, w.blamed())
			require.Equal(w, []string{c.fault}, w.resultsOf(first).Faults)
			require.Equal(w, c.defects.wrongTarget, w.resultsOf(first).WrongTarget > 0)
			require.Zero(w, w.resultsOf(first).SoleKeys)
			require.Equal(w, c.twinsSole, w.resultsOf(second).SoleKeys)
			require.Equal(w, simSlots-*w.resultsOf(first).KeysInUse, w.pool().KeysLackingCopies)
			require.Empty(w, w.overview(w.limitedToken(access.RoleViewer, []string{"other"}, nil)).Attention.Items)
			first.defects = defects{}
			w.run(3)
			require.Empty(w, w.blamed())
		})
	}
}

func TestPodThatLostABlockLetsItsTwinGoFirst(t *testing.T) {
	t.Parallel()
	afterLoss := func(name string, test func(w *twinWorld, first, second *twin)) {
		withTwins(t, name, func(w *twinWorld, first, second *twin) {
			first.losesBlocks = true
			w.run(4)
			require.Equal(w, []string{"block-lost ns/first"}, w.blamed())
			require.True(w, w.resultsOf(first).GoesLast)
			test(w, first, second)
		})
	}
	afterLoss("blocks return", func(w *twinWorld, _, second *twin) {
		missed := w.day().MissedProposals
		w.run(8)
		require.Equal(w, missed, w.day().MissedProposals)
		require.EqualValues(w, 8, w.resultsOf(second).BlocksLanded)
		w.requireAttention("block-lost")
		require.Regexp(w, `(?s)Lost block.*Sole keys.*goes last.*8 of 8`,
			w.pageText("/ui/pools", withBearer(w.tokens[access.RoleOperator])))
		w.change(func(c *api.Config) { c.HTTP.Shares = w.shares })
		require.Regexp(w, `(?s)loses blocks.*Results.*Sole keys.*Faults .*; it goes last`,
			w.pageWords("/ui/pod?open=ns/first"))
		metrics := w.get("/metrics").Body.String()
		require.Contains(w, metrics,
			`pool_pod_fault{fault="lost-block",pod_name="first",pod_namespace="ns",pool="main"} 1`)
		require.Contains(w, metrics,
			`pool_pod_results_total{pod_name="second",pod_namespace="ns",pool="main",result="block-landed"} 8`)
	})
	afterLoss("until its own block lands", func(w *twinWorld, first, second *twin) {
		first.losesBlocks = false
		second.skipsBlocks = true
		w.run(3)
		require.False(w, w.resultsOf(first).GoesLast)
		require.Empty(w, w.blamed())
	})
	afterLoss("until its twin loses one", func(w *twinWorld, first, second *twin) {
		second.losesBlocks = true
		signed := w.resultsOf(first).BlocksSigned
		w.run(5)
		require.Greater(w, w.resultsOf(first).BlocksSigned, signed)
		require.True(w, w.resultsOf(second).GoesLast)
	})
	afterLoss("until it has a new UID", func(w *twinWorld, first, _ *twin) {
		first.state = shares.Left
		next := w.start("first", 1)
		w.run(1)
		require.False(w, w.resultsOf(next).GoesLast)
		require.Empty(w, w.blamed())
	})
	for name, broken := range map[string]defects{
		"skips blocks": {skipsBlocks: true},
		"has failed":   {noBeaconNode: true},
	} {
		afterLoss("unless the twin "+name, func(w *twinWorld, _, second *twin) {
			second.defects = broken
			w.run(6)
			w.waits = 0
			w.run(2)
			require.Zero(w, w.waits)
		})
	}
	afterLoss("a pause ends the item and keeps the reason", func(w *twinWorld, first, second *twin) {
		targets := []*fsmpb.PauseTarget{fsm.PodTarget(first.Pod)}
		w.node.Must(fsmpb.NewCommand(&fsmpb.PauseSigning{Targets: targets, Reason: "test"}))
		w.run(3)
		first.losesBlocks = false
		w.node.Must(fsmpb.NewCommand(&fsmpb.ResumeSigning{Targets: targets}))
		w.beforeSlot = func() { require.Empty(w, w.blamed()) }
		w.run(2)
		require.Contains(w, w.requireAttention("block-missed")[0].Text, "signed for ns/first")
		require.Zero(w, w.resultsOf(second).SoleKeys)
		require.False(w, w.resultsOf(first).GoesLast, "it can show that the repair worked")
	})
	withTwins(t, "a lost payload counts too", func(w *twinWorld, first, _ *twin) {
		w.block.builder = selfBuilder
		first.losesPayloads = true
		w.run(8)
		require.Equal(w, []string{"block-lost ns/first"}, w.blamed())
		require.EqualValues(w, 2, w.day().LostPayloads)
	})
}

func TestOneLostBlockEndsWithItsItem(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w, first, _ := newTwinWorld(h)
		hasNote := func() bool {
			return strings.Contains(w.get("/v1/overview").Body.String(), "whose last block was lost")
		}
		first.losesBlocks = true
		w.beforeSlot = func() {
			first.losesBlocks = first.losesBlocks && simProposer(w.slot) >= simSlots
			first.skipsBlocks = !first.losesBlocks
		}
		w.run(3)
		w.beforeSlot = nil
		first.skipsBlocks = false
		w.run(1)
		require.Equal(w, []string{"block-lost ns/first"}, w.blamed())
		for range time.Hour / (simSlots * simSlot) {
			hasItem := len(w.blamed()) > 0
			r := w.resultsOf(first)
			require.Equal(w, []bool{hasItem, hasItem, hasItem}, []bool{r.GoesLast, len(r.Faults) > 0, hasNote()})
			w.run(1)
		}
		require.Empty(w, w.blamed())
	})
}

func TestNewLeaderDoesNotKnowAPodsFaultsYet(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w, first, _ := newTwinWorld(h)
		first.losesBlocks = true
		w.run(4)
		w.changeLeader()
		w.run(1)
		page := w.pageText("/ui/pools", withBearer(w.tokens[access.RoleOperator]))
		require.Regexp(w, `first\W.{0,30}faults not known yet`, page)
	})
}

func TestPodWhoseBlocksAreOrphanedGoesLastWithoutBlame(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w, first, second := newTwinWorld(h)
		w.beforeSlot = func() {
			w.network.reorg = slices.ContainsFunc(w.shares.SignedBlocks(), func(b shares.SignedBlock) bool {
				return b.Slot == w.slot && b.Pod == first.GetName()
			})
		}
		w.run(8)
		require.True(w, w.resultsOf(first).GoesLast)
		require.Positive(w, w.resultsOf(second).BlocksLanded)
		require.Empty(w, w.blamed())
	})
}

func TestGoodBlocksEndAnIncident(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newAlarmWorld(h)
		for range 3 {
			w.during(&w.publishes, false)
		}
		w.requireAttention("proposals-failing block-missed")
		w.run(5)
		w.requireAttention("block-missed")
		w.during(&w.publishes, false)
		w.requireAttention("proposals-failing block-missed")
	})
}

func TestWrongVotesNameThePoolIfNoPodIsKnown(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newAlarmWorld(h)
		w.chain.change(func() { w.chain.missHead = 1 })
		w.run(5)
		require.Equal(w, "main", w.requireAttention("votes-wrong")[0].Object)
	})
}

func TestHealthyPodsAreNeverBlamed(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		withTwins(t, fmt.Sprint("seed ", seed), func(w *twinWorld, _, _ *twin) {
			day := &ordinaryDay{twinWorld: w, random: rand.New(rand.NewPCG(seed, 0))}
			w.beforeSlot = day.nextSlot
			w.run(60)
			require.Positive(w, min(day.judged.BlocksLanded, day.judged.Votes, day.judged.SyncDue),
				"the pods were judged")
		})
	}
}

// ordinaryDay lets everything happen that is not the fault of a pod.
type ordinaryDay struct {
	*twinWorld

	random *rand.Rand
	judged wire.PodResults
}

func (d *ordinaryDay) oneIn(n int) bool { return d.random.IntN(n) == 0 }

func (d *ordinaryDay) nextSlot() {
	d.check()
	d.random.Shuffle(len(d.pods), func(i, j int) { d.pods[i], d.pods[j] = d.pods[j], d.pods[i] })
	startsEpoch := (d.slot+1)%simSlots == 0
	if startsEpoch && d.oneIn(5) {
		d.network.badDay = d.oneIn(3)
	}
	d.network.lateBlock = d.oneIn(4)
	d.network.reorg = !d.network.badDay && !d.network.reorg && d.oneIn(6)
	if d.oneIn(60) {
		d.changeLeader()
	}
	for _, p := range d.pods {
		p.skipsBlocks = d.oneIn(12)
		p.staleHead = d.oneIn(30)
	}
	d.updatePods()
}

// updatePods scales and replaces pods, which hands keys over. Clients take one to three epochs to
// use a key.
func (d *ordinaryDay) updatePods() {
	ready := slices.DeleteFunc(slices.Clone(d.pods), func(p *twin) bool {
		return !p.share.Ready || p.state != shares.Up
	})
	if len(ready) > 2 && d.oneIn(12) {
		ready[0].state = shares.Leaving
	}
	if len(d.pods) < 4 && d.oneIn(25) {
		d.start(fmt.Sprint("pod-", d.slot), 1+d.random.Uint64N(3))
	}
}

func (d *ordinaryDay) check() {
	require.Empty(d, d.blamed(), "slot %d", d.slot)
	for _, p := range d.pool().Pods {
		if r := p.Results; r != nil {
			require.Empty(d, r.Faults, "%s in slot %d", p.Pod, d.slot)
			d.judged.BlocksLanded += r.BlocksLanded
			d.judged.Votes += r.Votes
			d.judged.SyncDue += r.SyncDue
		}
	}
}
