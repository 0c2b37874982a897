package servertest

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

func TestHealthSaysWhenOnlySignaturesAreKnown(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newGridWorld(h)
		require.NotContains(w, w.health("pool=main")[0].Health.Reason, "Only signatures")
		w.stopLeader()
		w.run(7)
		require.Regexp(w, `^(unknown:signed ){3}(running:signed ?){3}$`, lastCells(w.grid("").Rows[0], 6))
		require.Contains(w, w.health("pool=main")[0].Health.Reason, "Only signatures are known")
	})
}

func TestStoppedSharedKeysRaiseAnItemWithoutTheChain(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newGridWorld(h)
		w.stopLeader()
		w.run(6)
		w.pause(`{"pools":["main"]}`)
		w.attests = false
		w.run(4)
		w.do(access.RoleAdmin, http.MethodPost, "/v1/signing/resume", `{"targets":{"pools":["main"]}}`)
		w.run(1)
		w.attests = true
		w.run(2)
		require.Zero(w, w.First("duties-missed"), "neither a pause nor its end is a fault")
		w.attests = false
		w.run(4)
		require.Contains(w, w.itemOf("duties-missed", "main").Text, "signed no attestation")
		w.attests = true
		w.run(3)
		require.NotContains(w, codesOf(w.overview()), "duties-missed")
	})
}

func TestHealthOfAKeyUsesItsOwnResultsOnTheChain(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		keys := h.assignKeys("web", "u1", 2).Keys
		h.activate(keys[0], 1)
		h.activate(keys[1], 2)
		h.advance(4 * mainnetEpoch)
		summary := &watcher.Summary{Epoch: 99, Ended: time.Now(), Pods: []duty.Group{{
			Holder: duty.Holder{Pool: "default", Namespace: "default", Pod: "web"},
			Counts: duty.Counts{Attested: 1, MissedAttestations: 1}, Failing: 1,
		}}}
		h.withChainClock(func() *watcher.Summary { return summary })
		var isForgotten atomic.Bool
		results := map[uint64]duty.RecentDuties{1: {Epoch: 99, Attested: 3}, 2: {Epoch: 99, Missed: 3}}
		h.change(func(c *api.Config) {
			c.Overview.KeyEpochs = func(index uint64) duty.RecentDuties {
				if isForgotten.Load() {
					return duty.RecentDuties{}
				}
				return results[index]
			}
		})
		h.requireHealth("key="+keys[0], wire.HealthStateWorking)
		h.requireHealth("key="+keys[1], wire.HealthStateFailing, "duties-missed")
		isForgotten.Store(true)
		h.requireHealth("key="+keys[0], wire.HealthStateDegraded, "duties-missed")
	})
}

func TestHealthOfAFailedPodIsCountedAndOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withChainClock(noSummary)
		h.signed(h.remoteKeys("web", "u1", 1), 100*32)
		h.advance(6 * mainnetEpoch)
		before := h.requireHealth(webPod, wire.HealthStateFailing, "duties-missed")
		require.Equal(h, 1, read[wire.Overview](h.T, h.get("/v1/overview")).Keys.BrokenPods)
		h.node.becomeFollower("", "")
		h.advance(2 * mainnetEpoch)
		h.node.mu.Lock()
		h.node.status.LastContact = 2 * mainnetEpoch
		h.node.mu.Unlock()
		after := h.requireHealth(webPod, wire.HealthStateFailing, "no-leader", "duties-missed")
		require.Equal(h, before.Reason, after.Reason)
		require.Equal(h, before.Since, after.Since)
	})
}
