package servertest

import (
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestHealthNamesOnlyTheKeyThatMissesDuties(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newDayWorld(h, dayPod{"files", 30, false})
		w.isDead[17] = true
		w.run(5, nil)
		dead := httpserver.Hex(dayKey(17))
		require.Contains(w, w.look().Attention.Items[0].Text, "The affected key is "+dead)
		pod := w.row("files").Object.Health
		require.Equal(w, []string{dead}, pod.MissingKeys)
		require.Equal(w, "1 of 30 validators misses duties.", pod.Reason)
		view := w.node.View()
		for k := range view.Keys(nil) {
			want := wire.HealthStateWorking
			if k.GetValidatorIndex() == 17 {
				want = wire.HealthStateFailing
			}
			require.Equal(w, want, w.service.HealthOfKey(dayViewer, view, k).State, k.GetValidatorIndex())
		}
	})
}

func TestPodCountsMoreDeadKeysThanTheSummaryLists(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newDayWorld(h, dayPod{"files", 100, false})
		w.isLost = func(index uint64) bool { return index < 80 }
		w.run(5, nil)
		require.Equal(w, "80 of 100 validators miss duties.", w.row("files").Object.Health.Reason)
	})
}

func TestHealthKeepsAFaultsStartAcrossARestart(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newDayWorld(h, dayPod{"files", 4, false}, dayPod{"good", 4, true})
		w.run(1, nil)
		require.NotContains(w, w.row("good").Summary, "restarted")
		w.kill("files")
		began := w.clock.Start(w.clock.At(time.Now()))
		w.run(8, nil)
		w.restart()
		w.changeLeader()
		w.run(3, func(o wire.Overview) {
			require.False(w, o.Attention.Items[0].SinceUnknown)
			require.WithinDuration(w, began, o.Attention.Items[0].Since, 0)
			require.WithinDuration(w, began, w.row("files").Object.Health.Since, 0)
		})
		good := w.row("good")
		require.Contains(w, good.Summary, "restarted")
		require.Equal(w, wire.EpochCell{State: wire.EpochStateUnknown, Forgotten: true}, good.Cells[5])
		require.False(w, good.Cells[len(good.Cells)-2].Forgotten)
	})
}

func TestHealthRanksLostDutiesBeforeOlderWarnings(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newDayWorld(h, dayPod{"files", 4, false}, dayPod{"good", 4, true})
		require.Equal(w, http.StatusOK, w.pause(`{"pods":["default/good"]}`).Code)
		w.kill("good")
		w.run(1, nil)
		w.isDead[0] = true
		w.run(6, nil)
		require.Equal(w, []string{"duties-missed", "signing-paused"}, codesOf(w.look()))
	})
}

func TestLastSignedIsTheTimeOfTheSignatureOrAbsent(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withChainClock(noSummary)
		h.keepEpochs(h.cfg.Overview.Genesis, mainnetEpoch)
		a := h.remoteKeys("web", "u1", 1)
		h.advance(5 * time.Minute)
		h.signed(a, 100*32+25)
		queries := []string{webPod, defaultPool, "key=" + a.Keys[0]}
		for _, query := range queries {
			require.WithinDuration(h, time.Now(), h.health(query)[0].LastSigned, time.Second, query)
		}
		h.keepEpochs(h.cfg.Overview.Genesis, mainnetEpoch) // The node has restarted.
		for _, query := range queries {
			require.Zero(h, h.health(query)[0].LastSigned, query)
		}
		h.advance(5 * mainnetEpoch)
		require.WithinDuration(h, h.cfg.Overview.Genesis.Add(100*mainnetEpoch), h.health(webPod)[0].LastSigned, 0)
	})
}

func TestVerdictOfALimitedCallerFollowsItsPods(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w, first, second := newTwinWorld(h)
		w.change(func(c *api.Config) { c.HTTP.Shares = w.shares })
		own := w.viewerOf("ns")
		other := w.viewerOf("other")
		require.Zero(w, w.overview(own).Validators)
		first.noBeaconNode = true
		second.noBeaconNode = true
		w.run(4)
		require.Equal(w, wire.ValidatorCounts{Concern: "Not all pods work"}, w.overview(own).Validators)
		require.Zero(w, w.overview(other).Validators)
		w.pause(`{"pools":["main"]}`)
		require.Equal(w, "Signing is paused", w.overview(own).Validators.Concern)
	})
}

func TestRetiringAKeyDoesNotMakeItsPodNew(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newDayWorld(h, dayPod{"files", 4, false}, dayPod{"dead", 4, true})
		w.kill("dead")
		w.run(4, nil)
		w.advance(time.Second)
		w.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{
			Pubkeys: [][]byte{dayKey(0), dayKey(4)}, Reason: "operator", Detail: "test", Force: true,
		}))
		w.run(4, func(wire.Overview) {
			require.Equal(w, "All 3 validators attest.", w.row("files").Object.Health.Reason)
			require.Equal(w, "All 3 validators miss duties.", w.row("dead").Object.Health.Reason)
		})
	})
}

func TestNodeThatRestartsAfterAResumeBlamesNoPod(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withChainClock(noSummary)
		h.signed(h.remoteKeys("web", "u1", 1), 100*32)
		h.pause(`{"all":true}`)
		h.advance(5 * mainnetEpoch)
		h.do(access.RoleAdmin, http.MethodPost, "/v1/signing/resume", `{"targets":{"all":true}}`)
		h.change() // The new server remembers nothing.
		h.requireHealth(webPod, wire.HealthStateWaiting)
		h.advance(3 * mainnetEpoch)
		h.requireHealth(webPod, wire.HealthStateFailing, "duties-missed")
	})
}

func TestReturningNodeJudgesNoPodUntilItHasCaughtUp(t *testing.T) {
	t.Parallel()
	for name, restarts := range map[string]bool{"reconnected": false, "restarted": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withFakeTime(t, func(h *harness) {
				var lags atomic.Bool
				h.withChainClock(noSummary)
				h.change(func(c *api.Config) { c.Overview.IsCurrent = func() bool { return !lags.Load() } })
				a := h.remoteKeys("web", "u1", 1)
				h.signed(a, 100*32)
				lags.Store(true)
				h.advance(5 * mainnetEpoch)
				if restarts {
					h.change()
				}
				h.requireHealth(webPod, wire.HealthStateUnknown)
				h.signed(a, 105*32)
				lags.Store(false)
				require.Zero(h, h.requireHealth(webPod, wire.HealthStateWorking).Since)
			})
		})
	}
}

func TestRestartedNodeReportsNoOutagePrematurely(t *testing.T) {
	t.Parallel()
	for name, othersLack := range map[string]map[string]string{"a leader": nil, "no leader": {"leader": "x"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withFakeTime(t, func(h *harness) {
				h.withChainClock(noSummary)
				h.signed(h.remoteKeys("web", "u1", 1), 100*32)
				h.node.becomeFollower("", "")
				h.node.mu.Lock()
				h.node.status.LastContact = -1
				h.node.mu.Unlock()
				own := func() facts.Report { return facts.Report{ID: "node-a"} }
				others := answersAs(map[string]facts.Report{
					"b:7500": {ID: "node-b", Failing: othersLack}, "c:7500": {ID: "node-c", Failing: othersLack},
				})
				h.change(func(c *api.Config) {
					c.Overview.IsCurrent = func() bool { return false }
					c.Overview.Reports = facts.NewReports(own, others)
				})
				h.requireHealth(webPod, wire.HealthStateWorking)
				require.Equal(h, othersLack == nil, h.overview().Verdict().Level == wire.VerdictNotice)
				h.advance(6 * time.Second)
				h.requireHealth(webPod, wire.HealthStateFailing, "no-leader")
			})
		})
	}
}

func TestHealthGivesNoStartForAFaultFoundAtStartup(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withChainClock(noSummary)
		h.node.becomeFollower("", "")
		h.node.mu.Lock()
		h.node.status.LastContact = -1
		h.node.mu.Unlock()
		h.change(func(c *api.Config) { c.Overview.IsCurrent = func() bool { return false } })
		h.advance(time.Minute)
		items := read[wire.Attention](h.T, h.get("/v1/attention")).Items
		i := slices.IndexFunc(items, func(it wire.AttentionItem) bool { return it.Code == "no-leader" })
		require.True(h, items[i].SinceUnknown)
	})
}
