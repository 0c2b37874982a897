package servertest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

const (
	movedKey     = 9
	confirmChain = "/v1/keys/confirm-chain"
)

// moveKeyIn imports a key and confirms that its former signer has stopped. The servers' beacon
// nodes answer as agreed says.
func (w *alarmWorld) moveKeyIn(agreed func() (beacon.Justified, error)) {
	w.change(func(c *api.Config) {
		c.Validators.Chain = &validators.Chain{
			GenesisTime:    w.genesis,
			SecondsPerSlot: int64(simSlot.Seconds()),
			SlotsPerEpoch:  simSlots,
		}
		c.Validators.ChainSummary = func() *watcher.Summary { return w.watcher.Load().Summary() }
		c.Validators.AgreedChain = func(context.Context) (beacon.Justified, error) { return agreed() }
	})
	w.importKey(movedKey)
	w.node.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
		Pubkey: simKey(movedKey),
		Fence:  w.node.View().Key(simKey(movedKey)).GetFence(),
		Proof:  &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
	}))
	w.run(1)
}

// attestsFrom reports whether the moved key gets an attestation with this source signed.
func (w *alarmWorld) attestsFrom(source uint64) bool {
	vote := &fsmpb.SignedAttestation{
		Source:      source,
		Target:      w.slot / simSlots,
		SigningRoot: bytes.Repeat([]byte{2}, 32),
	}
	w.sign(movedKey, &fsmpb.SigningRequest{AttestationSlot: w.slot, Attestation: vote})
	return len(w.node.View().SigningHistory(simKey(movedKey)).GetAttestation().GetSigningRoot()) > 0
}

func TestConfirmChainEndsTheItemOfWaitingKeys(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newAlarmWorld(h)
		w.finalizes = false
		w.run(3)
		justified := w.chain.FinalizedEpoch + 1
		chain := beacon.Justified{Epoch: justified}
		var failure error
		w.moveKeyIn(func() (beacon.Justified, error) { return chain, failure })
		require.False(w, w.attestsFrom(justified))
		require.NotContains(w, codesOf(w.overview()), "source-not-justified",
			"the chain has two epochs to justify the source")

		w.attests = false
		w.run(4)
		require.Equal(w, []string{"source-not-justified", "pool-stopped", "chain-not-finalizing"},
			codesOf(w.overview()))
		require.Regexp(w, `^1 of the pool's \d+ keys waits .* Check that its pods run`,
			w.itemOf("pool-stopped", "main").Action)
		item := w.itemOf("source-not-justified", "main")
		assumed := w.node.View().SigningHistory(simKey(movedKey)).GetAssumedSource()
		require.Contains(w, item.Text,
			fmt.Sprintf("source epoch %d, but the chain has justified only epoch %d", assumed, justified))
		require.Contains(w, item.Action, "slashed")
		require.Equal(w, "keysteward keys history confirm-chain --pool main", item.Command)
		shown := read[wire.Key](w.T, w.get(fmt.Sprintf("/v1/keys/0x%x", simKey(movedKey)))).AssumedSource
		require.Equal(w, item.Text+" "+item.Action, shown.Problem)
		require.Equal(w, item.Command, shown.Command)
		require.NotContains(w, codesOf(w.overview(w.limitedToken(access.RoleViewer, []string{"other"}, nil))),
			"source-not-justified")

		body := fmt.Sprintf(`{"pubkeys":["0x%x"]}`, simKey(movedKey))
		confirm := func(body string) string {
			return w.do(access.RoleAdmin, http.MethodPost, confirmChain, body).Body.String()
		}
		require.Contains(w, confirm(body), "repeat the command once the chain has a block in epoch")
		chain.HeadSlot = w.slot
		failure = beacon.ErrNodesDisagree
		require.Contains(w, confirm(body), "the beacon nodes disagree")
		failure = errors.New("it is syncing")
		require.Contains(w, confirm(body), "one must be synced")
		failure = nil
		require.Contains(w, confirm(`{"pool":"main"}`), "its signer followed another chain",
			"the other keys have later sources")

		require.Equal(w, 1, read[wire.ConfirmedChain](w.T,
			w.do(access.RoleAdmin, http.MethodPost, confirmChain+"?dryRun=true", body)).Lowered)
		require.False(w, w.attestsFrom(justified))
		require.Equal(w, 1, read[wire.ConfirmedChain](w.T,
			w.do(access.RoleAdmin, http.MethodPost, confirmChain, body)).Lowered)
		require.Equal(w, justified, fsm.LowestSource(w.node.View().SigningHistory(simKey(movedKey))))
		require.True(w, w.attestsFrom(justified))
		require.NotContains(w, codesOf(w.overview()), "source-not-justified")
		require.Contains(w, codesOf(w.overview()), "pool-stopped")
	})
}

func TestRefusedVotesOutweighTheHealthyChainOfOtherBeaconNodes(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newAlarmWorld(h)
		w.moveKeyIn(nil)
		require.False(w, w.attestsFrom(1))
		w.node.Must(fsmpb.NewCommand(&fsmpb.ObserveJustified{Epoch: 3, PresentEpoch: 4}))
		w.run(4)
		summary := *w.watcher.Load().Summary()
		summary.Outlook.Finality.Overruled.Head = summary.Outlook.Finality.Head
		summary.Outlook.Finality.Overruled.Justified = 1
		key := fmt.Sprintf("0x%x", simKey(movedKey))
		keystores := wire.AllocationRequest{
			Namespace: "default", Pod: "files", PodUID: "1", Keys: 1, SlashingProtection: true,
		}
		w.importFreeKeys(1)
		var refusals atomic.Pointer[[]wire.SigningRefusals]
		refusals.Store(new([]wire.SigningRefusals))
		reports := facts.NewReports(func() facts.Report {
			return facts.Report{ID: "node-a", Signer: true, Chain: &summary, Refusals: *refusals.Load()}
		}, inProcess(http.NotFound))
		w.change(func(c *api.Config) {
			c.Overview.Reports = reports
			c.Validators.JustifiedEpoch = func(context.Context, uint64) (uint64, error) { return 1, nil }
			c.Validators.PrevailingJustified = func(context.Context, uint64, uint64) uint64 { return 3 }
			c.Validators.ChainSummary = func() *watcher.Summary { return &summary }
		})
		for _, tc := range []struct {
			reason string
			ago    time.Duration
			warns  bool
		}{
			{"paused", 0, false},
			{"low-watermark", 0, true},
			{"low-watermark", 2 * simEpoch, false},
			{"slashable", 0, true},
			{"slashable", 2 * simEpoch, false},
		} {
			refusals.Store(&[]wire.SigningRefusals{{Reason: tc.reason, Last: time.Now().Add(-tc.ago)}})
			ctx, cancel := context.WithTimeout(w.Context(), 11*time.Second)
			reports.Run(ctx, w.node.Status)
			cancel()
			require.Equal(w, tc.warns, slices.Contains(codesOf(w.overview()), "source-not-justified"), tc)
			shown := read[wire.Key](w.T, w.get("/v1/keys/"+key)).AssumedSource
			require.Equal(w, tc.warns, shown.Problem != "", tc)
			file := read[wire.Allocation](w.T, w.post(keystores, "")).SlashingProtection
			require.Equal(w, tc.warns, file.HighestJustifiedEpoch > 0, tc)
		}
	})
}

func TestLaggingBeaconNodeRaisesNoChainItem(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newAlarmWorld(h)
		w.moveKeyIn(nil)
		for range 4 {
			require.False(w, w.attestsFrom(1))
			w.run(1)
		}
		require.NoError(w, w.Verdict())
	})
}

func (h *harness) itemOf(code, object string) wire.AttentionItem {
	h.Helper()
	items := h.overview().Attention.Items
	i := slices.IndexFunc(items, func(it wire.AttentionItem) bool { return it.Code == code && it.Object == object })
	require.NotEqual(h, -1, i, "no %s about %s in %v", code, object, items)
	return items[i]
}

func codesOf(o wire.Overview) (codes []string) {
	for _, item := range o.Attention.Items {
		codes = append(codes, item.Code)
	}
	return codes
}

func TestConfirmChainNeedsKeysAndABeaconNode(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.RaiseFeatureLevel()
	for body, says := range map[string]string{
		`{}`: "exactly one of", `{"all":true,"pool":"default"}`: "exactly one of", `{"pubkeys":[]}`: "exactly one of",
		`{"all":true}`: "--beacon-api",
	} {
		require.Contains(t, h.do(access.RoleAdmin, http.MethodPost, confirmChain, body).Body.String(), says, body)
	}
}

func TestAllocationNeedsNoWatermarkOnlyBeforeGenesis(t *testing.T) {
	t.Parallel()
	for untilGenesis, want := range map[time.Duration]bool{
		time.Hour:        true,
		20 * time.Second: false,
		-time.Second:     false,
	} {
		h := seeded(t, func(c *api.Config) {
			c.Validators.Chain = &validators.Chain{
				GenesisTime:    time.Now().Add(untilGenesis),
				SecondsPerSlot: 12,
				SlotsPerEpoch:  32,
			}
		})
		h.assignKeys("web-0", "uid-1", 1)
		a := read[wire.Allocation](t,
			h.post(wire.AllocationRequest{
				Namespace:          "default",
				Pod:                "web-0",
				PodUID:             "uid-1",
				Keys:               1,
				SlashingProtection: true,
			}, ""))
		require.Equal(t, want, a.SlashingProtection.BeforeGenesis, untilGenesis)
	}
}

func TestConfirmChainIsAdvisedForEachPool(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newAlarmWorld(h)
		w.finalizes = false
		w.run(3)
		justified := w.chain.FinalizedEpoch + 1
		w.moveKeyIn(nil)
		require.False(w, w.attestsFrom(justified))

		const secondKey = movedKey + 1
		pubkey := simKey(secondKey)
		pod := &fsmpb.Pod{Namespace: "team", Name: "second", Uid: "second"}
		w.node.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey, Sealed: []byte{0, 0, 0, 1, 1}}},
		}))
		fence := w.node.View().Key(pubkey).GetFence()
		w.node.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
			Pubkey: pubkey,
			Fence:  fence,
			Proof:  &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		}))
		w.node.Must(fsmpb.NewCommand(&fsmpb.WaiveDeposit{Pubkey: pubkey, Fence: fence}))
		w.node.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: pod, Keys: 1}))
		w.pod, pod = pod, w.pod
		vote := &fsmpb.SignedAttestation{
			Source:      justified,
			Target:      w.slot / simSlots,
			SigningRoot: bytes.Repeat([]byte{2}, 32),
		}
		w.sign(secondKey, &fsmpb.SigningRequest{AttestationSlot: w.slot, Attestation: vote})
		w.pod = pod
		w.run(4)

		for _, pool := range []string{"main", "default"} {
			item := w.itemOf("source-not-justified", pool)
			require.Contains(w, item.Text, "1 key of pool "+pool+" cannot attest")
			require.Equal(w, "keysteward keys history confirm-chain --pool "+pool, item.Command)
			require.NotContains(w, item.Text, "a reason not to confirm")
		}
		w.runWithRecord(1)
		evidence := fmt.Sprintf("epoch %d as justified. That is a reason not", w.node.View().HighestJustified())
		require.Contains(w, w.itemOf("source-not-justified", "main").Text, evidence)
		ofTeam := w.overview(w.limitedToken(access.RoleViewer, []string{"team"}, nil)).Attention.Items
		ofTeam = slices.DeleteFunc(ofTeam, func(it wire.AttentionItem) bool {
			return it.Code != "source-not-justified"
		})
		require.Len(w, ofTeam, 1)
		require.Equal(w, "default", ofTeam[0].Object)
	})
}
