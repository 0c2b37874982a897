package servertest

import (
	"fmt"
	"maps"
	"math/big"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func (h *harness) overview(as ...requestOption) wire.Overview {
	return read[wire.Overview](h.T, h.get("/v1/overview", as...))
}

// requireAttention checks the codes of the attention list, in order, and that overview and metric
// agree with it.
func (h *harness) requireAttention(codes string, as ...requestOption) []wire.AttentionItem {
	h.Helper()
	list := read[wire.Attention](h.T, h.get("/v1/attention", as...))
	var have []string
	for _, it := range list.Items {
		have = append(have, it.Code)
		require.NotContains(h, []string{it.Title, it.Text, it.Action}, "", it.Code)
		require.NotZero(h, it.Since, it.Code)
		require.Positive(h, h.metric("attention", it.Code))
	}
	require.Equal(h, codes, strings.Join(slices.Compact(have), " "))
	require.Equal(h, list, h.overview(as...).Attention)
	return list.Items
}

func (h *harness) setFunds(code string, f *fsmpb.Funds) {
	f.Account = apitest.Account[:]
	f.ChainId = apitest.ChainID
	f.GasPriceWei = "1"
	h.node.Must(fsmpb.NewCommand(&fsmpb.SetDepositStatus{Code: code, Funds: f}))
}

func TestOverviewOfKeysAndMoney(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) { c.Overview.KeyCost = func(*big.Int) *big.Int { return big.NewInt(32) } })
	h.assignKeys("web", "u1", 3)
	h.post(wire.AllocationRequest{Namespace: "team", Pod: "a", PodUID: "u2", Keys: 2}, "")
	h.node.generate()
	h.setFunds("", &fsmpb.Funds{BalanceWei: "223", InFlightWei: "32", WaitingWei: "64", MissingWei: "0"})
	all := h.overview()
	require.Equal(t, read[wire.KeyPage](t, h.get("/v1/keys")).Counts, all.Keys.Counts)
	require.Equal(t, []wire.NamespaceFigures{{Name: "default", Pods: 1, Keys: 3}}, all.Keys.Namespaces)
	require.Equal(t, []any{"191", int64(3), int64(2)},
		[]any{all.Money.LeftWei, all.Money.KeysLeft, all.Deposits.Pending})
	for namespace, pending := range map[string]int64{"default": 0, "team": 2, "other": 0} {
		as := h.limitedToken(access.RoleAdmin, []string{namespace}, nil)
		own := h.overview(as)
		maps.DeleteFunc(own.Keys.Counts, func(_ string, n int64) bool { return n == 0 })
		require.Equal(t, read[wire.KeyPage](t, h.get("/v1/keys", as)).Counts, own.Keys.Counts, namespace)
		require.Equal(t, pending, own.Deposits.Counts["planned"])
		require.Equal(t, namespace == "default", len(own.Keys.Namespaces) > 0)
		require.Zero(t, own.Money)
	}
}

func TestAttentionToDeposits(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.node.deposit("deposits-off", "off")
		h.advance(time.Minute)
		h.requireAttention("")
		for i := range 25 {
			h.allocate("web-"+strconv.Itoa(i), "u"+strconv.Itoa(i), 1, "")
		}
		h.requireAttention("deposits-waiting")
		h.node.deposit("chain-unreachable", "for a moment")
		h.requireAttention("")
		h.setFunds("insufficient-funds",
			&fsmpb.Funds{
				BalanceWei:  "0",
				InFlightWei: "0",
				WaitingWei:  "1",
				Waiting:     25,
				MissingWei:  "118820000000000000001",
			})
		require.Contains(h, h.requireAttention("funds-low")[0].Action, "118.83 ETH to 0xa3f44f")
		h.advance(time.Hour)
		require.Len(h, h.requireAttention("funds-low pod-waiting",
			h.limitedToken(access.RoleViewer, []string{"default"}, nil)), 21)
		require.Equal(h, 26, h.overview().Attention.Total)
		h.requireAttention("", h.limitedToken(access.RoleViewer, []string{"other"}, nil))
		h.node.finish()
		h.node.deposit("", "")
		h.requireAttention("")
		h.node.Must(fsmpb.NewCommand(&fsmpb.StopAccount{
			ChainId: apitest.ChainID,
			Account: apitest.Account[:],
			Stop:    &fsmpb.Stop{Reason: "foreign transaction", Nonce: 30},
		}))
		h.requireAttention("deposits-stopped")

		empty := newHarness(h.T)
		empty.requireAttention("")
		empty.allocate("web", "u", 1, "")
		empty.requireAttention("seed-missing")
	})
}

func TestClusterForValidatorsNeedsASeed(t *testing.T) {
	t.Parallel()
	onHoodi := func(c *api.Config) { c.Overview.Network = "hoodi" }
	require.Contains(t, newHarness(t, onHoodi).requireAttention("seed-missing")[0].Action, "restore a backup")
	seeded(t, onHoodi).requireAttention("")
}

func TestAttentionToKeys(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		own := h.limitedToken(access.RoleViewer, []string{"default"}, nil)
		other := h.limitedToken(access.RoleViewer, []string{"other"}, nil)
		a := h.assignKeys("web", "u1", 2)
		require.Equal(h, 204, h.do(access.RoleOperator, http.MethodDelete,
			fmt.Sprint("/v1/allocations/default/web?fence=", a.Fence), "").Code)
		h.requireAttention("")
		h.advance(2 * time.Minute)
		require.Equal(h, "keysteward release --confirm-stopped --namespace default --pod web --pod-uid u1",
			h.requireAttention("quarantine-unproven")[0].Command)
		h.node.AdoptKey(testSeed(), 9)
		h.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{
			Pubkeys: pubkeys(0, 1), Reason: fsm.RetiredSlashed, Detail: "seen", Force: true,
		}))
		h.advance(2 * time.Minute) // the allocation has changed
		h.requireAttention("validator-slashed quarantine-unproven keys-unconfirmed")
		h.requireAttention("validator-slashed quarantine-unproven", own)
		h.requireAttention("", other)
		h.advance(25 * time.Hour)
		h.node.restored()
		h.requireAttention("restore-unconfirmed keys-unconfirmed")
	}, func(c *api.Config) { c.Validators.Witness = validators.WitnessOperator })
}

func TestAttentionToClouds(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withCloud()
		h.act("instantiate")
		key := h.install()
		h.request("r1")
		h.issue("r1", key, time.Hour)
		h.observeCertificate("r1", fsmpb.CertificateObservation_KIND_APPLIED)
		h.request("r2")
		require.Equal(h, wire.CloudFigures{Counts: map[string]int64{"Instantiating": 1}, Kubeconfigs: 2, Ready: 1},
			h.overview().Clouds)
		h.observeCertificate("r2", fsmpb.CertificateObservation_KIND_WAITING, withReason("unreachable", "no route"))
		h.requireAttention("")
		h.advance(time.Minute)
		h.requireAttention("cloud-waiting")
		h.observeCertificate("r2", fsmpb.CertificateObservation_KIND_DENIED, withReason("denied", "by policy"))
		failed := h.requireAttention("cloud-failed")
		for cluster, health := range map[string]*fsmpb.ClusterHealth{
			"one": {Code: "unreachable"}, "two": {ExpiresWallMs: time.Now().Add(time.Hour).UnixMilli()},
		} {
			h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveCluster{Provider: "cp", Cluster: cluster, Health: health}))
		}
		h.advance(time.Minute)
		h.requireAttention("kubernetes-credential cloud-failed kubernetes-cluster")
		own := h.limitedToken(access.RoleViewer, nil, []string{"p"})
		require.Equal(h, failed, h.requireAttention("cloud-failed kubernetes-cluster", own)[:1])
		other := h.limitedToken(access.RoleViewer, nil, []string{"other"})
		h.requireAttention("", other)
		require.Empty(h, h.overview(other).Clouds.Counts)
	})
}

func TestAttentionToMembers(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		began := time.Now().UTC()
		own := facts.Report{
			ID: "node-a", Applied: 5000, Signer: true, Duties: []wire.DutyHour{{Start: began, Signed: 5, Missed: 1}},
			Conflicts: []facts.Conflict{{Namespace: "team", Pod: "debug", UID: "u", First: began, Last: began}},
		}
		var second atomic.Pointer[facts.Report]
		second.Store(&facts.Report{ID: "node-b", Version: "v2", Applied: 4990, Signer: true, Duties: own.Duties})
		ofSecond := facts.NewReports(func() facts.Report { return *second.Load() }, nil)
		reports := facts.NewReports(func() facts.Report {
			return own
		}, inProcess(func(w http.ResponseWriter, r *http.Request) {
			if report := second.Load(); r.Host == "c:7500" {
				http.NotFound(w, r) // an older version
			} else if report != nil {
				ofSecond.ServeHTTP(w, r)
			}
		}))
		h.change(func(c *api.Config) { c.Overview.Reports = reports })
		h.collectReports()
		h.advance(time.Minute)
		h.requireAttention("")
		o := h.overview()
		limited := h.limitedToken(access.RoleViewer, []string{"team"}, nil)
		require.Equal(h, wire.DutyHour{Start: began, Signed: 10, Missed: 2}, o.Duties.Hours[23])
		require.Equal(h, []any{1, "v2", wire.MemberStateUnknown},
			[]any{o.Cluster.FailureTolerance, o.Cluster.Members[1].Version, o.Cluster.Members[2].State})
		require.Equal(h,
			wire.MemberFigures{ID: "node-b", Name: "node-b", Voter: true, State: wire.MemberStateInSync, Lag: 10},
			h.overview(limited).Cluster.Members[1])

		h.node.becomeFollower("node-b", "https://b.example:7400")
		second.Store(&facts.Report{
			ID: "node-b", CertificateWarning: "tomorrow",
			Failing: map[string]string{
				"unsealed":   "no key",
				"disk":       "full",
				"audit-file": "read-only",
				"processor":  "waits",
			},
			Backups: wire.Backups{Failures: 1},
			Conflicts: []facts.Conflict{
				{Namespace: "team", Pod: "debug", UID: "u", First: time.Now(), Last: time.Now()},
			},
		})
		h.advance(3 * time.Second)
		h.requireAttention("signature-refused backup-failing member-disk")
		h.advance(time.Minute)
		h.requireAttention("signature-refused backup-failing member-check " +
			"member-disk member-sealed member-starved member-lagging certificate-expiring")
		h.requireAttention("signature-refused", limited)

		second.Store(nil)
		h.node.becomeFollower("", "")
		h.advance(2 * time.Second)
		h.requireAttention("")
		h.advance(5 * time.Second)
		require.Contains(h, h.requireAttention("no-leader member-unreachable")[0].Text, "Unreachable: node-b.")
		h.requireAttention("no-leader", limited)
		require.Zero(h, h.overview().Cluster.FailureTolerance)
	})
}

func TestAttentionToStakes(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.assignKeys("web", "u1", 2)
		keys := pubkeys(0, 2)
		h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
			Validators: []*fsmpb.Validator{{Pubkey: keys[0], Status: "active_slashed"}},
		}))
		// before finality
		h.requireAttention("validator-slashed", h.limitedToken(access.RoleViewer, []string{"default"}, nil))
		h.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{Pubkeys: keys[:1], Reason: fsm.RetiredSlashed}))
		require.Len(h, h.requireAttention("validator-slashed"), 1)
		h.advance(25 * time.Hour)
		h.node.Must(h.node.View().RetireFrontRun(keys[1], "another owner"))
		for _, it := range h.requireAttention("key-front-run deposits-stopped") {
			require.Equal(h, wire.SeverityCritical, it.Severity)
			require.Contains(h, it.Action, "seed")
		}
	})
}

func TestAttentionToBeaconNodes(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		own := facts.Report{
			ID: "node-a", BeaconProblems: []facts.BeaconProblem{
				{Host: "a:5052", Detail: "refused"},
				{Host: "b:5052", Syncing: true},
			},
		}
		reports := facts.NewReports(func() facts.Report { return own }, inProcess(http.NotFound))
		h.change(func(c *api.Config) { c.Overview.Reports = reports })
		h.collectReports()
		h.advance(10 * time.Second)
		h.requireAttention("")
		h.advance(time.Minute)
		require.Len(h, h.requireAttention("beacon-node"), 1)
		h.advance(15 * time.Minute)
		require.Len(h, h.requireAttention("beacon-node"), 2)
	})
}

func TestAttentionToBLSCredentials(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) { c.Overview.BLSDeposits = true })
	h.requireAttention("")
	h.change(func(c *api.Config) { c.Overview.Network = "hoodi" })
	h.requireAttention("bls-deposits")
}

func TestValidatorsAreCountedByCredentials(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.RaiseFeatureLevel()
	owner := [20]byte{0xab}
	observed := &fsmpb.ObserveValidators{}
	keys := h.assignKeys("web-0", "uid-1", 3).Keys
	for i, c := range []validator.Credentials{
		{0, 1},
		validator.AddressCredentials(owner),
		validator.CompoundingCredentials(owner),
	} {
		v := &fsmpb.Validator{Pubkey: unhex(t, keys[i]), Status: "active_ongoing", Credentials: c[:]}
		observed.Validators = append(observed.Validators, v)
	}
	h.node.Must(fsmpb.NewCommand(observed))
	require.Equal(t, wire.CredentialCounts{
		Kinds:     map[string]int64{"0x00": 1, "0x01": 1, "0x02": 1},
		Addresses: []wire.AddressCount{{Address: validator.FormatAddress(owner), Keys: 2}},
	}, read[wire.Pool](t, h.get("/v1/pools/default")).Credentials)
	page := h.pageText("/ui/pools")
	require.Contains(t, page, `0x02</th><td class="n">1<`)
	require.Regexp(t, validator.FormatAddress(owner)+`.*<td class="n">2<`, page)
}
