package servertest

import (
	"crypto/sha256"
	"net/http"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (h *harness) viewerOf(namespace string) requestOption {
	h.Helper()
	return h.limitedToken(access.RoleViewer, []string{namespace}, nil)
}

func TestPodThatWaitsForKeysIsHiddenFromOtherNamespaces(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	require.Equal(t, http.StatusAccepted, h.allocate("web", "u1", 1, "").Code)
	require.Len(t, h.health("", h.viewerOf("default")), 1)
	require.Empty(t, h.health("", h.viewerOf("other")))
}

func TestUnknownKeyHasNoHealth(t *testing.T) {
	t.Parallel()
	require.Empty(t, seeded(t).health("key="+httpserver.Hex(simKey(0))))
}

func TestHealthStartIsNotResetByLimitedCallers(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withChainClock(noSummary)
		a := h.remoteKeys("web", "u1", 1)
		h.advance(3 * time.Second)
		h.signed(a, 100*32)
		h.advance(3 * time.Second)
		since := h.requireHealth(webPod, wire.HealthStateWorking).Since
		require.NotZero(h, since)
		require.Empty(h, h.health("", h.viewerOf("other")))
		require.Equal(h, since, h.requireHealth(webPod, wire.HealthStateWorking).Since)
	})
}

func TestHealthHidesPodsOfAnotherSharedPool(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w, _, _ := newTwinWorld(h)
		w.change(func(c *api.Config) { c.HTTP.Shares = w.shares })
		viewer := w.viewerOf("ns")
		require.Positive(w, w.health("", viewer)[0].Keys)
		require.Len(w, w.grid("").Rows, 1)
		require.Zero(w, w.grid("", viewer))
	})
}

func TestGridShowsTheCurrentEpochOfANewKey(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withChainClock(noSummary)
		h.keepEpochs(h.cfg.Overview.Genesis, mainnetEpoch)
		a := h.remoteKeys("web", "u1", 1)
		h.signed(a, 100*32)
		row := h.grid("?key="+a.Keys[0], h.viewerOf("default")).Rows[0]
		require.Equal(h, "unknown done:signed", lastCells(row, 2))
	})
}

func TestHealthHidesFreeKeysFromTheEmptyNamespace(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withChainClock(noSummary)
		h.keepEpochs(h.cfg.Overview.Genesis, mainnetEpoch)
		h.node.RaiseFeatureLevel()
		a := h.remoteKeys("web", "u1", 1)
		h.signed(a, 100*32)
		pubkeys := h.node.View().Allocation("default", "web").GetKeys()
		released := h.release("default", "web", a.Fence, "&podUid=u1&confirmStopped=true")
		require.Equal(h, http.StatusNoContent, released.Code)
		// The last holder may list a retired key, so only the grid's own check hides its epochs.
		h.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{
			Pubkeys: pubkeys, Reason: "operator", Detail: "x", Force: true,
		}))

		// No credential can be limited to the empty namespace, so the test asks the service itself.
		cfg := h.cfg.Overview
		gate, err := access.NewGate(access.Config{}, h.node.View, prometheus.NewRegistry())
		require.NoError(h, err)
		cfg.Gate = gate
		service, err := overview.New(cfg, httpserver.Config{Node: h.node, Registry: prometheus.NewRegistry()})
		require.NoError(h, err)
		presentCell := func(namespaces ...string) string {
			viewer := access.Caller{Role: access.RoleViewer, Namespaces: namespaces}
			grid := service.Grid(viewer, overview.Filter{Key: pubkeys[0]}, 0)
			return lastCells(grid.Rows[0], 1)
		}
		require.Equal(h, "done:signed", presentCell())
		require.Equal(h, "unknown", presentCell("", "default"))
	})
}

func TestPoolOwnerIsWarnedOfAFormerPodsKeystores(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newAlarmWorld(h)
		w.finalizes = false
		w.changePool(func(s *fsmpb.PoolSettings) { s.Namespaces = []string{"ns", "team"} })
		w.giveKeystoreToPod()
		successor := &fsmpb.Pod{Namespace: "team", Name: "v", Uid: "2"}
		w.setPod(successor, fsmpb.PoolPod_STATE_READY)
		w.runWithRecord(8)

		token, _ := access.NewToken()
		hash := sha256.Sum256([]byte(token))
		w.node.Must(fsmpb.NewCommand(&fsmpb.CreateToken{Token: &fsmpb.Token{
			Name: "owner", Role: "viewer", Sha256: hash[:], Pools: []string{"default"},
		}}))
		require.Contains(w, codesOf(w.overview(withBearer(token))), "source-not-justified")
	})
}

func TestPublicAssignmentsHaveNoHealth(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	key := h.assignKeys("web", "u1", 1).Keys[0]
	const target = "/assignments?by=key"
	require.Contains(t, h.pageText(target), ">Health<")

	h.change(func(c *api.Config) { c.Validators.AssignmentsPublic = true })
	public := h.do("", http.MethodGet, target, "", header("Accept", browser)).Body.String()
	require.Contains(t, public, key)
	require.NotContains(t, public, ">Health<")
}
