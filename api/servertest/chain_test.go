package servertest

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// reportSetter returns a function that replaces the node's own report, and waits until the overview
// has it.
func (h *harness) reportSetter() func(facts.Report) {
	var own atomic.Pointer[facts.Report]
	own.Store(&facts.Report{ID: "node-a"})
	reports := facts.NewReports(func() facts.Report { return *own.Load() }, inProcess(http.NotFound))
	h.change(func(c *api.Config) { c.Overview = overview.Config{Reports: reports} })
	h.collectReports()
	// Items are sorted by time, so the first round must not race with the first report.
	h.advance(time.Second)
	return func(r facts.Report) {
		r.ID = "node-a"
		r.Signer = true
		own.Store(&r)
		h.advance(5 * time.Second)
	}
}

func TestBlocksRaiseItemsAboutPoolsSyncDutiesAndFees(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		const epoch = time.Minute
		report := h.reportSetter()
		now := time.Now()
		stopped := duty.Group{
			Holder:  duty.Holder{Pool: "a"},
			Counts:  duty.Counts{MissedAttestations: 4},
			Failing: 4,
			Stopped: true,
		}
		unsynced := duty.Group{
			Holder:      duty.Holder{Pool: "b"},
			Counts:      duty.Counts{MissedSyncMessages: 24, SyncMessages: 2},
			FailingSync: 1,
		}
		report(facts.Report{
			Blocks: []shares.SignedBlock{{Slot: 77, Namespace: "ns", Pod: "greedy"}},
			Chain: &watcher.Summary{
				Epoch: 9,
				Began: now.Add(-epoch),
				Ended: now,
				Pools: []duty.Group{stopped, unsynced},
				Pods:  []duty.Group{stopped, unsynced},
				Hours: []watcher.Hour{{
					Start:  now.Truncate(time.Hour),
					First:  now.Add(-5 * epoch),
					Epochs: 3,
					Counts: unsynced.Plus(stopped.Counts),
				}},
				Mispaid: []watcher.Proposal{
					{Holder: unsynced.Holder, Slot: 77, At: now, PaidTo: "0xBAD", OwedTo: "0x600D"},
				},
			},
		})
		items := h.requireAttention("pool-stopped block-paid-elsewhere duties-missed")
		require.Equal(h, "ns/greedy pays fees to another address", items[1].Title)
		require.Regexp(h, "slot 77.*0xBAD.*0x600D", items[1].Text)
		require.Contains(h, items[2].Text, "24 of its 26 sync committee messages")
		d := h.overview().ChainDuties
		require.Equal(h, 2, d.UnreadEpochs)
		require.WithinDuration(h, now.Add(-5*epoch), d.Since, 0)
		require.Regexp(h, `(?s)2 epochs not read.*2 sync messages, 24 missed`,
			h.pageText("/ui/overview", withBearer(h.tokens[access.RoleOperator])))
		h.requireAttention("", h.limitedToken(access.RoleViewer, []string{"other"}, nil))

		h.advance(time.Hour)
		h.requireAttention("pool-stopped duties-missed")
		require.Len(h, h.overview().ChainDuties.PaidElsewhere, 1)
	})
}

func TestPodsThatStopTogetherRaiseOneItemOfEachKind(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
		report := h.reportSetter()
		chain := &watcher.Summary{
			Epoch: 9,
			Pools: []duty.Group{{Holder: duty.Holder{Pool: "default"}, Stopped: true}},
		}
		for slot, name := range []string{"a", "b"} {
			h.remoteKeys(name, name, 1)
			pod := duty.Holder{Pool: "default", Namespace: "default", Pod: name}
			chain.Pods = append(chain.Pods, duty.Group{Holder: pod, Failing: 1})
			chain.Missed = append(chain.Missed, watcher.Proposal{Holder: pod, Slot: uint64(slot), At: time.Now()})
		}
		report(facts.Report{Chain: chain})
		items := h.requireAttention("pool-stopped block-missed")
		require.Len(h, items, 2)
		require.Equal(h, "Pool default missed 2 blocks for the same reason, the last in slot 1", items[1].Title)
		ofNamespace := h.overview(h.limitedToken(access.RoleViewer, []string{"default"}, nil)).Attention
		require.Equal(h, 3, ofNamespace.Total, "a caller who cannot see the pool's item gets those of the pods")
		require.Contains(h, h.pageWords("/ui/pod?open=default/a"),
			"Check that its validator client runs", "the pod's own page has its item")
		h.requireAttention("", h.limitedToken(access.RoleViewer, []string{"other"}, nil))
	})
}

func TestOverviewShowsHowAttestationsAreConfirmed(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		report := h.reportSetter()
		now := time.Now()
		confirmation := confirm.Report{Needed: 2, Mode: confirm.Enforce, Views: []confirm.View{
			{Host: "a", State: confirm.ViewAgrees},
			{Host: "b", State: confirm.ViewSilent},
			{Host: "c", State: confirm.ViewDiffers, Source: "9/0xbad"},
		}}
		doubtful := confirmation
		doubtful.Unconfirmed = confirm.Doubt{First: now, Last: now, Count: 1}
		report(facts.Report{Confirmation: doubtful, Refusals: []wire.SigningRefusals{
			{
				Namespace: "ns",
				Pod:       "web",
				Reason:    "unconfirmed",
				Detail:    "c has source 9/0xbad",
				Count:     1,
				First:     now,
				Last:      now,
			},
		}})
		require.Contains(h, h.requireAttention("attestation-refused")[0].Text, "c has source 9/0xbad")
		h.advance(time.Minute)
		h.requireAttention("attestation-refused attestation-unconfirmed beacon-node-differs")
		require.Equal(h, "9/0xbad", h.overview().Confirmations[0].BeaconNodes[2].Source)
		require.Regexp(h, `(?s)2 of 3, enforce.*Agrees.*Silent.*Differs`,
			h.pageText("/ui/overview", withBearer(h.tokens[access.RoleOperator])))
		require.Empty(h, h.overview(h.limitedToken(access.RoleViewer, []string{"ns"}, nil)).Confirmations)

		confirmation.Views = []confirm.View{
			{Host: "a", State: confirm.ViewAgrees},
			{Host: "b", State: confirm.ViewSyncing},
		}
		report(facts.Report{Confirmation: confirmation, Refusals: []wire.SigningRefusals{
			{
				Namespace: "ns",
				Pod:       "web",
				Reason:    "unconfirmed",
				Detail:    "b is syncing",
				Count:     1,
				First:     now,
				Last:      now,
			},
		}})
		require.Regexp(h, "Beacon node b counts as a vote against signing .* Wait until it has caught up",
			h.requireAttention("attestation-refused")[0].Action)
		confirmation.Views = []confirm.View{
			{Host: "a", State: confirm.ViewAgrees},
			{Host: "b", State: confirm.ViewSilent, Against: true},
		}
		report(facts.Report{Confirmation: confirmation, Refusals: []wire.SigningRefusals{
			{
				Namespace: "ns",
				Pod:       "web",
				Reason:    "unconfirmed",
				Detail:    "b is silent",
				Count:     1,
				First:     now,
				Last:      now,
			},
		}})
		require.Contains(h, h.requireAttention("attestation-refused")[0].Action, "b disputed the attestations before")

		report(facts.Report{Confirmation: confirmation})
		h.requireAttention("")
	})
}

func TestUnconfirmedVotesAreBlamedOnTheMember(t *testing.T) {
	t.Parallel()
	const both = "attestation-refused attestation-unconfirmed"
	for name, c := range map[string]struct {
		reason, view string
		unverified   int64
		lasting      time.Duration
		want         string
	}{
		"the pod has moved on":  {"unconfirmed", confirm.ViewAgrees, 3, 0, "attestation-unconfirmed"},
		"the pod stays":         {"unconfirmed", confirm.ViewAgrees, 3, 2 * time.Minute, both},
		"no member confirms":    {"unconfirmed", confirm.ViewSilent, 3, 0, both},
		"one vote was disputed": {"unconfirmed", confirm.ViewAgrees, 2, 0, both},
		"one late block":        {"unavailable", confirm.ViewAgrees, 3, 0, ""},
		"a beacon node lags":    {"unavailable", confirm.ViewAgrees, 3, 2 * time.Minute, "attestation-unconfirmed"},
		"elections":             {"unavailable", confirm.ViewAgrees, 0, 2 * time.Minute, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withFakeTime(t, func(h *harness) {
				report := h.reportSetter()
				now := time.Now()
				report(facts.Report{
					Confirmation: confirm.Report{
						Needed: 1,
						Mode:   confirm.Strict,
						Views:  []confirm.View{{Host: "a", State: c.view}},
					},
					Refusals: []wire.SigningRefusals{
						{
							Namespace:  "ns",
							Pod:        "web",
							Reason:     c.reason,
							Count:      3,
							Unverified: c.unverified,
							First:      now.Add(-c.lasting),
							Last:       now,
						},
					},
				})
				h.requireAttention(c.want)
			})
		})
	}
}
