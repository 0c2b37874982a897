package servertest

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

func (h *harness) health(query string, as ...requestOption) []wire.ObjectHealth {
	h.Helper()
	return read[wire.HealthList](h.T, h.get("/v1/health?"+query, as...)).Objects
}

// requireHealth checks the state of the first object of a query, and the codes of its items.
func (h *harness) requireHealth(query string, state wire.HealthState, codes ...string) wire.Health {
	h.Helper()
	got := h.health(query)[0].Health
	require.Equal(h, state, got.State, "%s: %+v", query, got)
	require.NotEmpty(h, got.Reason)
	var have []string
	for _, it := range got.Items {
		have = append(have, it.Code)
	}
	require.ElementsMatch(h, codes, have, query)
	return got
}

// requireHealthFollowsItems checks that an item about a pool or pod is among that object's items,
// and that the object is then not working, unless the item is about Izar.
func (h *harness) requireHealthFollowsItems() {
	h.Helper()
	items := read[wire.Attention](h.T, h.get("/v1/attention")).Items
	for _, o := range h.health("") {
		name := o.Name
		if o.Kind == wire.ObjectKindPod {
			name = o.Namespace + "/" + o.Name
		}
		for _, it := range items {
			if it.Object == name {
				require.Contains(h, o.Health.Items, it)
			}
		}
		isPresentFault := func(it wire.AttentionItem) bool { return !strings.HasPrefix(it.Code, "pq-") }
		isWorking := o.Health.State == wire.HealthStateWorking
		require.False(h, isWorking && slices.ContainsFunc(o.Health.Items, isPresentFault), "%+v", o)
	}
}

const (
	webPod      = "namespace=default&pod=web"
	defaultPool = "pool=default"
)

// withChainClock starts in epoch 100. The chain's summary may be nil.
func (h *harness) withChainClock(summary func() *watcher.Summary) {
	reports := facts.NewReports(func() facts.Report {
		return facts.Report{ID: "node-a", Signer: true, Chain: summary()}
	}, inProcess(http.NotFound))
	h.change(func(c *api.Config) {
		c.Overview = overview.Config{
			Reports: reports,
			Genesis: time.Now().Add(-100 * mainnetEpoch),
			Epoch:   mainnetEpoch,
		}
	})
	h.collectReports()
	h.advance(time.Second)
}

func noSummary() *watcher.Summary { return nil }

func TestHealthFollowsTheLifeOfAPod(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withChainClock(noSummary)
		a := h.remoteKeys("web", "u1", 2)
		all := []string{webPod, defaultPool, "key=" + a.Keys[0]}
		each := func(state wire.HealthState, codes ...string) (last wire.Health) {
			h.Helper()
			for _, query := range all {
				last = h.requireHealth(query, state, codes...)
			}
			return last
		}
		each(wire.HealthStateWaiting)
		h.advance(3 * time.Second)
		h.signed(a, 100*32)
		h.advance(3 * time.Second)
		each(wire.HealthStateWorking)
		require.WithinDuration(h, time.Now(), h.requireHealth(webPod, wire.HealthStateWorking).Since, 4*time.Second)

		h.advance(3 * mainnetEpoch)
		died := each(wire.HealthStateFailing, "duties-missed")
		require.WithinDuration(h, h.cfg.Overview.Genesis.Add(101*mainnetEpoch), died.Since, 0)

		h.pause(`{"all":true}`)
		h.advance(mainnetEpoch)
		require.Equal(h, "Paused by the-operator: migration.", each(wire.HealthStatePaused, "signing-paused").Reason)
		h.do(access.RoleAdmin, http.MethodPost, "/v1/signing/resume", `{"targets":{"all":true}}`)
		h.advance(mainnetEpoch)
		each(wire.HealthStateWaiting)
		h.advance(2 * mainnetEpoch)
		each(wire.HealthStateFailing, "duties-missed")

		h.release("default", "web", a.Fence, "")
		h.requireHealth("key="+a.Keys[0], wire.HealthStateIdle)
	})
}

func TestHealthOfAKeyIsIndependentOfItsPod(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withChainClock(noSummary)
		a := h.remoteKeys("web", "u1", 2)
		h.signed(a, 100*32)
		h.advance(3 * mainnetEpoch)
		first := a
		first.Keys = a.Keys[:1]
		h.signed(first, 103*32)
		require.Equal(h, "1 of 2 validators misses duties.",
			h.requireHealth(webPod, wire.HealthStateDegraded, "duties-missed").Reason)
		h.requireHealth("key="+a.Keys[0], wire.HealthStateWorking)
		h.requireHealth("key="+a.Keys[1], wire.HealthStateFailing, "duties-missed")
	})
}

func TestHealthIsNotWorkingWithoutEvidence(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withChainClock(noSummary)
		files := h.assignKeys("files", "u0", 1)
		h.remoteKeys("unused", "u2", 1)
		a := h.remoteKeys("web", "u1", 1)
		h.advance(3 * mainnetEpoch)
		h.signed(a, 103*32)
		h.requireHealth(webPod, wire.HealthStateWorking)
		for _, query := range []string{
			"namespace=default&pod=files", "namespace=default&pod=unused", "key=" + files.Keys[0], defaultPool,
		} {
			h.requireHealth(query, wire.HealthStateUnknown)
		}
		h.pause(`{"all":true}`)
		// A pause cannot stop a pod that has keystores.
		h.requireHealth("namespace=default&pod=files", wire.HealthStateUnknown)
	})
}

func TestHealthPrefersTheChainToSignatures(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		files := h.assignKeys("files", "u0", 1)
		a := h.remoteKeys("web", "u1", 1)
		for i, key := range slices.Concat(files.Keys, a.Keys) {
			h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
				Validators: []*fsmpb.Validator{{Pubkey: unhex(h.T, key), Status: "active_ongoing", Index: uint64(i)}},
			}))
		}
		groups := []duty.Group{
			{
				Holder: duty.Holder{Pool: "default", Namespace: "default", Pod: "files"},
				Counts: duty.Counts{Attested: 1},
			},
			{
				Holder: duty.Holder{Pool: "default", Namespace: "default", Pod: "web"},
				Counts: duty.Counts{MissedAttestations: 1}, Failing: 1, Why: duty.WhyLate,
			},
		}
		summary := &watcher.Summary{Epoch: 99, Ended: time.Now(), Pods: groups}
		h.withChainClock(func() *watcher.Summary { return summary })
		h.signed(a, 100*32)
		h.requireHealth("key="+files.Keys[0], wire.HealthStateWorking)
		h.requireHealth("key="+a.Keys[0], wire.HealthStateFailing, "duties-missed")
		h.requireHealth(defaultPool, wire.HealthStateDegraded, "duties-missed")
		h.advance(5 * mainnetEpoch)
		h.requireHealth("key="+files.Keys[0], wire.HealthStateUnknown)
	})
}

func TestHealthHasItemsThatStatusSummarizes(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withChainClock(noSummary)
		h.signed(h.remoteKeys("web", "u1", 1), 100*32)
		h.node.becomeFollower("", "")
		h.advance(time.Minute)
		h.requireHealth(webPod, wire.HealthStateFailing, "no-leader")
		h.advance(4 * mainnetEpoch)
		h.requireAttention("no-leader")
		h.requireHealth(webPod, wire.HealthStateFailing, "no-leader", "duties-missed")
	})
}

func TestHealthOfTwins(t *testing.T) {
	t.Parallel()
	const (
		firstPod  = "namespace=ns&pod=first"
		secondPod = "namespace=ns&pod=second"
		pool      = "pool=main"
	)
	key := "key=" + httpserver.Hex(simKey(0))
	scenario := func(name string, test func(w *twinWorld, first, second *twin)) {
		withTwins(t, name, func(w *twinWorld, first, second *twin) {
			w.change(func(c *api.Config) { c.HTTP.Shares = w.shares })
			test(w, first, second)
		})
	}
	scenario("a twin's votes do not make a pod healthy", func(w *twinWorld, first, _ *twin) {
		first.noBeaconNode = true
		w.run(3)
		w.requireHealth(firstPod, wire.HealthStateFailing, "pod-failed")
		require.Zero(w, w.health(firstPod)[0].LastSigned)
		w.requireHealth(secondPod, wire.HealthStateWorking)
		w.requireHealth(pool, wire.HealthStateDegraded, "pod-failed")
		w.requireHealth(key, wire.HealthStateWorking)
		w.changeLeader()
		w.chain.change(func() { w.ofSigner.Coverage = nil })
		w.advance(3 * time.Second)
		w.requireHealth(firstPod, wire.HealthStateFailing, "pod-failed")
		w.requireHealth(secondPod, wire.HealthStateWorking)
	})
	scenario("all pods fail", func(w *twinWorld, first, second *twin) {
		first.noBeaconNode = true
		second.noBeaconNode = true
		w.run(4)
		for _, query := range []string{firstPod, secondPod, pool, key} {
			require.Equal(w, wire.HealthStateFailing, w.health(query)[0].Health.State, query)
		}
	})
	scenario("pauses", func(w *twinWorld, _, _ *twin) {
		w.pause(`{"pods":["ns/first"]}`)
		w.run(1)
		w.requireHealth(firstPod, wire.HealthStatePaused, "signing-paused")
		w.requireHealth(pool, wire.HealthStateDegraded, "signing-paused")
		w.requireHealth(key, wire.HealthStateWorking)
		w.pause(`{"pods":["ns/second"]}`)
		w.requireHealth(pool, wire.HealthStatePaused, "signing-paused", "signing-paused")
		w.requireHealth(key, wire.HealthStatePaused, "signing-paused")
	})
}

func TestHealthOfOthersIsHiddenFromLimitedCallers(t *testing.T) {
	t.Parallel()
	h := withSigner(t)
	key := "key=" + h.remoteKeys("web", "u1", 1).Keys[0]
	own := h.limitedToken(access.RoleViewer, []string{"default"}, nil)
	other := h.limitedToken(access.RoleViewer, []string{"other"}, nil)
	h.pause(`{"pools":["default"]}`)
	for _, query := range []string{"", webPod, defaultPool, key} {
		require.Empty(t, h.health(query, other), query)
		list := h.health(query, own)
		require.Len(t, list, 1, "the pool has the numbers of others")
		require.Equal(t, wire.HealthStatePaused, list[0].Health.State)
		require.Equal(t, "Signing is paused.", list[0].Health.Reason, "the pool's pause is not hers to read")
		require.Empty(t, list[0].Health.Items)
	}
}

func TestHealthRejectsBadFilters(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	for query, field := range map[string]string{
		"pod=web":      "namespace",
		"pool=":        "pool",
		"key=0x12":     "key",
		"pool=a&key=b": "key",
	} {
		requireProblem(t, h.get("/v1/health?"+query), http.StatusBadRequest, problem.InvalidField, field)
	}
	require.Empty(t, h.health(""))
}
