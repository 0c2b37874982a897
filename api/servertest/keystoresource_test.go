package servertest

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

func TestKeystoreWatermarkKeepsItsSourceUntilConfirmed(t *testing.T) {
	t.Parallel()
	const secondsPerEpoch = 12 * 32
	genesis := time.Now().Add(-30 * secondsPerEpoch * time.Second)
	h := seeded(t, func(c *api.Config) {
		c.Validators.Chain = &validators.Chain{GenesisTime: genesis, SecondsPerSlot: 12, SlotsPerEpoch: 32}
		c.Validators.JustifiedEpoch = func(context.Context, uint64) (uint64, error) { return 7, nil }
		c.Validators.AgreedChain = func(context.Context) (beacon.Justified, error) {
			return beacon.Justified{HeadSlot: 30 * 32, Epoch: 7}, nil
		}
	})
	h.node.RaiseFeatureLevel()
	h.assignKeys("web-0", "uid-1", 1)
	file := func() wire.SlashingProtection {
		request := wire.AllocationRequest{
			Namespace: "default", Pod: "web-0", PodUID: "uid-1", Keys: 1, SlashingProtection: true,
		}
		return read[wire.Allocation](t, h.post(request, "")).SlashingProtection
	}
	confirm := func(query, body string) wire.ConfirmedChain {
		return read[wire.ConfirmedChain](t, h.do(access.RoleAdmin, http.MethodPost, confirmChain+query, body))
	}
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveJustified{Epoch: 20, PresentEpoch: 30}))
	require.EqualValues(t, 20, confirm("", `{"all":true}`).HighestJustifiedEpoch)
	require.EqualValues(t, 20, confirm("?dryRun=true", `{"keystores":true}`).HighestJustifiedEpoch)
	require.EqualValues(t, 20, *file().SourceEpoch)
	require.EqualValues(t, 20, file().HighestJustifiedEpoch)
	require.EqualValues(t, 7, file().JustifiedEpoch)

	for _, other := range []string{`"all":true`, `"pool":"default"`, `"pubkeys":["0x00"]`} {
		answer := h.do(access.RoleAdmin, http.MethodPost, confirmChain, `{"keystores":true,`+other+`}`)
		require.Contains(t, answer.Body.String(), "exactly one of")
	}
	require.EqualValues(t, 20, confirm("", `{"keystores":true}`).HighestJustifiedEpoch)
	require.Zero(t, confirm("", `{"keystores":true}`).HighestJustifiedEpoch)
	require.EqualValues(t, 7, *file().SourceEpoch)
	require.Zero(t, file().HighestJustifiedEpoch)
}

func TestAllocationWarnsOfALowJustifiedEpoch(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		prevailing       uint64
		highest, belowIt int64
	}{
		"one node is on a minority fork": {prevailing: 20},
		"most nodes are below it":        {prevailing: 9, highest: 20, belowIt: 9},
		"no other node answers":          {prevailing: 7, highest: 20, belowIt: 7},
	} {
		h := seeded(t, func(c *api.Config) {
			c.Validators.Chain = &validators.Chain{
				GenesisTime: time.Now().Add(-30 * 32 * 12 * time.Second), SecondsPerSlot: 12, SlotsPerEpoch: 32,
			}
			c.Validators.JustifiedEpoch = func(context.Context, uint64) (uint64, error) { return 7, nil }
			c.Validators.PrevailingJustified = func(context.Context, uint64, uint64) uint64 { return test.prevailing }
		})
		h.node.RaiseFeatureLevel()
		h.assignKeys("web-0", "uid-1", 1)
		h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveJustified{Epoch: 20, PresentEpoch: 30}))
		request := wire.AllocationRequest{
			Namespace: "default", Pod: "web-0", PodUID: "uid-1", Keys: 1, SlashingProtection: true,
		}
		file := read[wire.Allocation](t, h.post(request, "")).SlashingProtection
		require.EqualValues(t, 20, *file.SourceEpoch, name)
		require.Equal(t, test.highest, file.HighestJustifiedEpoch, name)
		require.Equal(t, test.belowIt, file.JustifiedEpoch, name)
	}
}

// runWithRecord runs while one beacon node calls every epoch justified.
func (w *alarmWorld) runWithRecord(epochs int) {
	for range epochs {
		present := w.slot/simSlots + 1
		w.node.Must(fsmpb.NewCommand(&fsmpb.ObserveJustified{Epoch: present - 1, PresentEpoch: present}))
		w.run(1)
	}
}

func (w *alarmWorld) giveKeystoreToPod() {
	w.node.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
		Keys: []*fsmpb.ImportedKey{{Pubkey: simKey(movedKey), Sealed: []byte{0, 0, 0, 1, 1}}},
	}))
	w.node.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
		Pubkey: simKey(movedKey), Fence: w.node.View().Key(simKey(movedKey)).GetFence(),
		Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
	}))
	w.run(1)
	w.node.Must(fsmpb.NewCommand(&fsmpb.Allocate{
		Pod: &fsmpb.Pod{Namespace: "team", Name: "v", Uid: "1"}, Keys: 1,
	}))
}

func TestHigherJustifiedEpochWarnsAgainstPodRestarts(t *testing.T) {
	t.Parallel()
	const code = "source-not-justified"
	withFakeTime(t, func(h *harness) {
		w := newAlarmWorld(h)
		w.finalizes = false
		w.runWithRecord(7)
		require.NotContains(w, codesOf(w.overview()), code, "no pod has keystores")
		w.giveKeystoreToPod()
		w.runWithRecord(1)
		require.NotContains(w, codesOf(w.overview()), code, "the chain has two epochs")

		w.runWithRecord(2)
		var item wire.AttentionItem
		for _, it := range w.overview().Attention.Items {
			if it.Code == code {
				item = it
			}
		}
		require.Contains(w, item.Text, fmt.Sprintf("epoch %d as justified, but the chain has justified only epoch %d",
			w.node.View().HighestJustified(), w.chain.FinalizedEpoch+1))
		require.Contains(w, item.Action, "Do not restart")
		require.Equal(w, "keysteward keys history confirm-chain --keystores", item.Command)
		require.Contains(w, codesOf(w.overview(w.limitedToken(access.RoleViewer, []string{"team"}, nil))), code)
		require.NotContains(w, codesOf(w.overview(w.limitedToken(access.RoleViewer, []string{"other"}, nil))), code)

		justified := w.chain.FinalizedEpoch + 1
		c := &fsmpb.ConfirmChain{
			Keystores: true, JustifiedEpoch: justified, HeadSlot: 1 << 20, SlotsPerEpoch: simSlots,
		}
		w.node.Must(fsmpb.NewCommand(c))
		w.run(1)
		items := w.overview().Attention.Items
		at := slices.Index(codesOf(w.overview()), code)
		require.NotEqual(w, -1, at, "the key is imported")
		require.Equal(w, "keysteward keys history confirm-chain --pool default", items[at].Command)
		c = &fsmpb.ConfirmChain{
			Pool: "default", JustifiedEpoch: justified, HeadSlot: 1 << 20, SlotsPerEpoch: simSlots,
			SlotMs: 12_000,
		}
		w.node.Must(fsmpb.NewCommand(c))
		w.run(1)
		require.NotContains(w, codesOf(w.overview()), code, "its former signer is confirmed")

		w.finalizes = true
		w.runWithRecord(2)
		for range 4 {
			require.NotContains(w, codesOf(w.overview()), code, "the chain justifies again")
			w.runWithRecord(1)
		}
	})
}
