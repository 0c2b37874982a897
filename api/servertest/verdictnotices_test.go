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
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/deposits"
)

// syncLastMember makes all members ready, so that the verdict can be good.
func (h *harness) syncLastMember() {
	h.node.mu.Lock()
	defer h.node.mu.Unlock()
	h.node.status.Peers[2].Lag = 0
}

func TestSignedThirdPartyDepositIsAnItemForADayAndThenANote(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		use := &deposits.SeedUse{Keys: 1, Key: "0xaa", Place: "transaction 0x01 of block 7", At: time.Now()}
		_, exchange := h.withReports(facts.Report{SeedUse: use}, http.NotFound)
		exchange()
		h.requireAttention("seed-used-elsewhere")
		require.NotContains(h, strings.Join(h.overview().Notes, " "), use.Place)
		h.advance(oneDay)
		h.requireAttention("")
		require.Contains(h, strings.Join(h.overview().Notes, " "), use.Place)
		require.Empty(h, h.overview(h.viewerOf("ns")).Notes)
	})
}

func TestWaitingForAttestationsAfterAResumeIsANotice(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.syncLastMember()
		w := newDayWorld(h, dayPod{"web", 10, true})
		require.Equal(w, wire.VerdictGood, w.look().Verdict().Level)
		targets := []*fsmpb.PauseTarget{fsm.PodTarget(&fsmpb.Pod{Namespace: "default", Name: "web"})}
		w.node.Must(fsmpb.NewCommand(&fsmpb.PauseSigning{Targets: targets, Reason: "test"}))
		w.kill("web")
		w.run(5, nil)
		w.node.Must(fsmpb.NewCommand(&fsmpb.ResumeSigning{Targets: targets}))
		clear(w.isDead)
		verdict := w.look().Verdict()
		require.Equal(w, wire.VerdictNotice, verdict.Level, "%+v", verdict)
		require.Equal(w, "Waiting for attestations", verdict.Concern)
		w.run(5, func(o wire.Overview) {
			isNormal := wire.IsNormalLoss(o.Validators.Attested, o.Validators.Expected)
			require.True(w, isNormal || o.Verdict().Level > wire.VerdictGood, "%+v", o.Verdict())
		})
		require.Equal(w, wire.VerdictGood, w.look().Verdict().Level)
	})
}

func TestDeadPoolStaysCriticalThroughAChangeOfLeader(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w, _, _ := newTwinWorld(h)
		since := func() time.Time {
			items := w.overview().Attention.Items
			i := slices.IndexFunc(items, func(it wire.AttentionItem) bool { return it.Code == "keys-unserved" })
			require.GreaterOrEqual(w, i, 0, "%+v", items)
			return items[i].Since
		}
		w.pods = nil
		w.run(6)
		before := since()
		w.changeLeader()
		w.chain.change(func() { w.ofSigner.Coverage = nil })
		w.advance(10 * time.Second)
		require.Equal(w, before, since())
		w.run(1)
		require.Equal(w, before, since())
	})
}

func TestDeadPodIsNamedWhileItsCopiesKeepTheVerdictGood(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.syncLastMember()
		w, first, _ := newTwinWorld(h)
		w.change(func(c *api.Config) { c.HTTP.Shares = w.shares })
		w.start("third", 1)
		w.run(4)
		require.Empty(w, w.overview().FailingPods)
		w.pods = slices.DeleteFunc(w.pods, func(p *twin) bool { return p == first })
		w.run(1)
		o := w.overview()
		require.Equal(w, wire.VerdictGood, o.Verdict().Level, "%+v", o.Attention)
		require.Len(w, o.FailingPods, 1)
		require.Equal(w, "first", o.FailingPods[0].Name)
		require.Empty(w, w.overview(w.viewerOf("other")).FailingPods)
		require.Regexp(w, `<a href="/ui/pod[^"]*first">ns/first</a> of pool main is failing.*repair or replace it`,
			w.pageText("/ui/overview", withBearer(w.tokens[access.RoleOperator])))
	})
}
