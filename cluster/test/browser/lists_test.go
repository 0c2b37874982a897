//go:build integration

package browser

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// all joins the visible text of the elements that match.
func (b *tab) all(selector string) string {
	b.Helper()
	return b.value(fmt.Sprintf(`[...document.querySelectorAll(%q)].map(e => e.innerText).join()`, selector))
}

// csvPods returns the column pod of the list's CSV file.
func (b *tab) csvPods() string {
	b.Helper()
	return b.value(`fetch(document.querySelector(".push").href).then(r => r.text())
		.then(text => text.trim().split("\n").slice(1).map(line => line.split(",")[3]).join())`)
}

func (f *fixture) release(namespace, name string) {
	f.Must(fsmpb.NewCommand(&fsmpb.Release{
		Namespace: namespace, Pod: name, Fence: f.View().Allocation(namespace, name).GetFence(),
		Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
	}))
}

func TestListsFindWhatThePageShows(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, name := range []string{"v-1", "v-15", "gone"} {
		f.assign("core", name, "kube-a", 1)
	}
	f.release("core", "gone")
	viewer := f.token("viewer")
	b := newTab(t, f.url)
	b.signIn(f.token("admin"))
	shown := func(index uint64) string { return fmt.Sprintf("0x%x…%x", pubkey(index)[:3], pubkey(index)[45:]) }

	b.open("/assignments")
	assert.Equal(t, "v-1,v-15", b.csvPods(), "the list by pod has no free key")
	b.open("/assignments?q=" + url.QueryEscape(`"v-1"`))
	assert.Equal(t, "v-1", b.csvPods())

	for _, q := range []string{shown(0), hex.EncodeToString(pubkey(0)[:3]), hex.EncodeToString(pubkey(0)[45:])} {
		b.open("/assignments?by=key&q=" + url.QueryEscape(q))
		assert.Equal(t, shown(0), b.all("#keys .pubkey a"), q)
		b.open("/ui/activity?q=" + url.QueryEscape(q))
		assert.Contains(t, b.all("#events"), "core/v-1 got 1 key", q)
		assert.NotContains(t, b.text(), "v-15", q)
	}
	transaction := fmt.Sprintf("0x%x…%x", pubkey(1)[8:11], pubkey(1)[37:40])
	b.open("/ui/activity?by=event&q=" + url.QueryEscape(transaction))
	assert.Contains(t, b.all("#events"), transaction)

	b.open("/ui/pod?open=core/v-1")
	b.click("Show its activity")
	b.sees("core/v-1 got 1 key")
	assert.NotContains(t, b.value(`document.body.textContent`), "v-15")

	b.open("/ui/pod?open=core/gone")
	assert.Equal(t, shown(2), b.all("#keys .pubkey a"))
	b.check("former-keys")

	b.signIn(viewer)
	b.open("/ui/pod?open=core/gone")
	assert.Empty(t, b.all("#keys"), "a viewer does not learn which pods had a key")
	b.open("/ui/activity?by=event&q=" + url.QueryEscape(shown(0)))
	assert.Contains(t, b.all("#events"), shown(0))
}

func TestOwnerOfAPoolSeesHerLimitsAndAPausedPod(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putSharedPool()
	setPod := func(name string, state fsmpb.PoolPod_State) *fsmpb.Pod {
		return f.setPoolPod(name, state, fsmpb.PoolPod_WORK_FAILED)
	}
	setPod("broken", fsmpb.PoolPod_STATE_READY)
	f.Must(fsmpb.NewCommand(&fsmpb.PauseSigning{
		Targets: []*fsmpb.PauseTarget{fsm.PodTarget(setPod("stopped", fsmpb.PoolPod_STATE_READY))}, Reason: "upgrade",
	}))
	token, _ := access.NewToken()
	hash := sha256.Sum256([]byte(token))
	f.Must(fsmpb.NewCommand(&fsmpb.CreateToken{
		Token: &fsmpb.Token{Name: "owner", Role: "viewer", Pools: []string{"main"}, Sha256: hash[:]},
	}))
	b := newTab(t, f.url)
	b.signIn(token)
	b.click("owner")
	assert.Contains(t, b.all(".menu"), "Viewer, limited to the pools main.")

	b.open("/assignments")
	assert.Equal(t, "Failed,Paused", b.all("#pods .state"))
	b.open("/ui/pools")
	assert.Regexp(t, `broken\s[^\n]*Failed`, b.text())
	assert.Regexp(t, `stopped\s+Paused\s+0`, b.text())
	b.open("/ui/pod?open=core/stopped")
	assert.Regexp(t, `State\s+Paused`, b.text())

	setPod("broken", fsmpb.PoolPod_STATE_UNSPECIFIED)
	b.signIn(f.token("auditor"))
	b.open("/ui/pod?open=core/broken")
	assert.Contains(t, b.text(), "It has served keys of the shared pool main.")
}

func TestPhoneShowsOwnPercentageAuthorsAndLocalTimes(t *testing.T) {
	t.Parallel()
	const (
		epoch   = 384 * time.Second
		present = 100
	)
	genesis := time.Now().Add(-present * epoch).Truncate(time.Second)
	holder := duty.Holder{Pool: "default", Namespace: "core", Pod: "v-1"}
	var summary atomic.Pointer[watcher.Summary]
	report := func(number uint64, counts duty.Counts) {
		summary.Store(&watcher.Summary{
			Epoch: number, Ended: time.Now(), Pods: []duty.Group{{Holder: holder, Counts: counts}},
			Upcoming: []watcher.Proposal{{Holder: holder, At: genesis.Add((present + 2) * epoch)}},
		})
	}
	report(present-40, duty.Counts{MissedAttestations: 4})
	reports := facts.NewReports(func() facts.Report { return facts.Report{ID: "ks-0", Chain: summary.Load()} },
		http.DefaultTransport)
	f := newFixture(t, func(c *api.Config) {
		c.Overview.Reports = reports
		c.Overview.Genesis = genesis
		c.Overview.Epoch = epoch
	})
	go reports.Run(t.Context(), func() node.Status {
		return node.Status{NodeID: "ks-0", Peers: []node.Peer{{ID: "ks-0"}}}
	})
	f.assign("core", "v-1", "kube-a", 4)
	b := newTab(t, f.url)
	b.must(chromedp.Call(b.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{
		TimezoneID: "Asia/Kolkata",
	}))
	local := func(number int) string {
		return genesis.Add(time.Duration(number) * epoch).In(time.FixedZone("", 19800)).Format(time.TimeOnly)
	}
	b.signIn(f.token("auditor"))
	b.open("/ui/pod?open=core/v-1")
	b.await(`(refreshSoon(), document.querySelector(".cells .is-missed"))`)
	report(present-2, duty.Counts{Attested: 4})
	b.await(`(refreshSoon(), document.querySelector(".cells .is-done"))`)
	assert.Equal(t, "50 % on chain", b.all(".what"))
	assert.Contains(t, b.value(`document.querySelector(".cells .is-done").title`), local(present-2))
	assert.Contains(t, b.text(), local(present+2)+": do not restart it")
	assert.NotContains(t, b.value(`document.querySelector(".grid").innerHTML`), "UTC")

	b.screen(375, "light")
	assert.Equal(t, "100 % on chain", b.all(".what"))
	b.checkLayout("percentage-phone")
	b.open(fmt.Sprintf("/ui/key?open=0x%x", pubkey(0)))
	assert.NotContains(t, b.text(), "UTC")
	f.addClouds(t)
	b.open("/ui/activity?q=retail")
	assert.Contains(t, b.all("#events"), "by the-admin")
	b.checkLayout("authors-phone")
}

func TestSearchForAWaitingPodExportsItsKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.assign("core", "running", "kube-a", 1)
	f.request("core", "late", 2)
	b := newTab(t, f.url)
	b.signIn(f.token("viewer"))
	for query, want := range map[string]string{"q=late": "late,late", "state=assigned": "running"} {
		b.open("/assignments?" + query)
		assert.Equal(t, want, b.csvPods(), query)
	}
}

func TestFinalDepositLeavesPendingUnderThePointer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.request("core", "first", 1)
	f.pay(fsmpb.Observation_KIND_SENT, fsmpb.Observation_KIND_MINED)
	f.request("core", "second", 1)
	b := newTab(t, f.url)
	b.signIn(f.token("viewer"))
	b.open("/ui/deposits")
	b.clickOn(`document.querySelector("#pending th")`)
	b.await(`document.querySelector("#deposits:hover")`)
	f.ObserveDeposits(fsmpb.Observation_KIND_FINAL, f.View().Deposit(pubkey(0)))
	b.await(fmt.Sprintf(`document.querySelector("#final + #deposit-%x")`, pubkey(0)[:8]))
}

func TestPhoneNamesADeadPodOfASharedPoolFirst(t *testing.T) {
	t.Parallel()
	const epoch = 384 * time.Second
	f := newFixture(t, func(c *api.Config) {
		c.Overview.Genesis = time.Now().Add(-100 * epoch)
		c.Overview.Epoch = epoch
	})
	f.assign("core", "files-0", "kube-a", 1)
	f.putSharedPool()
	f.setPoolPod("alive", fsmpb.PoolPod_STATE_READY, fsmpb.PoolPod_WORK_WORKING)
	f.setPoolPod("dead", fsmpb.PoolPod_STATE_READY, fsmpb.PoolPod_WORK_WORKING)
	f.setPoolPod("dead", fsmpb.PoolPod_STATE_SILENT, fsmpb.PoolPod_WORK_WORKING)
	b := newTab(t, f.url)
	b.screen(375, "light")
	b.signIn(f.token("viewer"))
	b.open("/ui/overview")
	assert.Contains(t, b.all(".titles"), "Pod core/dead is failing")
	b.await(
		`document.querySelector(".titles").getBoundingClientRect().bottom <= document.querySelector(".grid").offsetTop`,
	)
	b.click("Pod core/dead")
	b.sees("Its proxy or its validator client does not answer")
}

func (f *fixture) putSharedPool() {
	f.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "main", Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"core"}, External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 32e9,
		Copies: 1, FeeRecipient: pubkey(0)[:20],
	}}))
}

func (f *fixture) setPoolPod(name string, state fsmpb.PoolPod_State, work fsmpb.PoolPod_Work) *fsmpb.Pod {
	p := &fsmpb.Pod{Namespace: "core", Name: name, Uid: name}
	f.Must(fsmpb.NewCommand(&fsmpb.SetPoolPod{
		Pool: "main", Pod: &fsmpb.PoolPod{Pod: p, State: state, MaxKeys: 8, Work: work},
	}))
	return p
}
