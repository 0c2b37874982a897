package servertest

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/backup/restore"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func withoutClouds(c *api.Config) { c.WithoutClouds = true }

func TestOverviewNamesUnusedProducts(t *testing.T) {
	t.Parallel()
	require.Equal(t, wire.Unused{Validators: true}, newHarness(t).overview().Unused)
	require.Equal(t, wire.Unused{Clouds: true}, seeded(t, withoutClouds).overview().Unused)
	require.NotContains(t, seeded(t).get("/v1/overview").Body.String(), "unused")
	require.Zero(t, newHarness(t, func(c *api.Config) { c.Overview.Network = "hoodi" }).overview().Unused)

	asked := newHarness(t)
	asked.allocate("web", "u", 1, "")
	require.Zero(t, asked.overview().Unused, "a pod waits for keys")
}

func TestOutageHeadlineSaysWhatHasStopped(t *testing.T) {
	t.Parallel()
	for headline, start := range map[string]func(*testing.T) *harness{
		"nothing is signed or allocated":     func(t *testing.T) *harness { t.Helper(); return seeded(t) },
		"no kubeconfig is issued or renewed": func(t *testing.T) *harness { t.Helper(); return newHarness(t) },
		"nothing can be changed": func(t *testing.T) *harness {
			t.Helper()
			return newHarness(t, withoutClouds)
		},
	} {
		timetest.Run(t, func(t *testing.T) {
			h := start(t)
			require.Empty(t, h.overview().Outage)
			h.node.becomeFollower("", "")
			require.Empty(t, h.overview().Outage, "an election is no outage")
			h.advance(10 * time.Second)
			require.Equal(t, "No leader: "+headline, h.overview().Outage)

			silent := inProcess(func(http.ResponseWriter, *http.Request) {})
			h.change(func(c *api.Config) {
				c.Overview.Reports = facts.NewReports(func() facts.Report {
					return facts.Report{ID: "node-a"}
				}, silent)
			})
			h.collectReports()
			h.advance(10 * time.Second)
			require.Equal(t, "No majority: "+headline, h.overview().Outage)
		})
	}
}

func TestRestoreNamesUnusedProducts(t *testing.T) {
	t.Parallel()
	require.Equal(t, wire.Unused{Validators: true}, read[wire.Restore](t, newHarness(t).get("/v1/restore")).Unused)
	require.Zero(t, read[wire.Restore](t, seeded(t).get("/v1/restore")).Unused)
}

func TestCloudsThatAreTurnedOffRaiseNoItems(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withCloud()
		h.act("instantiate")
		h.install()
		h.request("r1")
		h.observeCertificate("r1", fsmpb.CertificateObservation_KIND_DENIED, withReason("denied", "by policy"))
		h.requireAttention("cloud-failed")
		h.change(withoutClouds)
		h.requireAttention("")
	})
}

func TestRestoreThatDiscardsAllKeysNamesValidators(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	kek, _ := kekOf(t, h, "a")
	v := h.unsealed(kek)
	h.change(func(c *api.Config) { c.Operation.Restorer = restore.New(t.TempDir(), nil) })
	h.node.RaiseFeatureLevel()
	_, file := h.verifiedBackup(v, "/v1/snapshot")
	require.True(t, h.overview().Unused.Validators)
	imported := &fsmpb.ImportedKey{Pubkey: make([]byte, fsm.PubkeyLength), Sealed: []byte("\x00\x00\x00\x01secret")}
	h.propose(fsmpb.NewCommand(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{imported}}))
	require.Equal(t, http.StatusOK, h.restore(file, "?forceOlder=true").Code)
	require.False(t, read[wire.Restore](t, h.get("/v1/restore")).Unused.Validators)
}
