package servertest

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// checkingActivity gives the server a beacon node, and a wait after confirmations.
func (h *harness) checkingActivity(beforeGenesis bool) {
	h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	h.change(func(c *api.Config) {
		c.Validators.RestAfterProof = time.Hour
		c.Validators.KeyDuties = func(uint64) (duty.KeyDuties, bool) { return duty.KeyDuties{}, false }
		c.Validators.BeforeGenesis = func(context.Context) bool { return beforeGenesis }
	})
}

// confirmOnlyKey confirms the one key in quarantine, and returns it as it is afterwards.
func (h *harness) confirmOnlyKey(fields string) (after *fsmpb.Key) {
	for k := range h.node.View().QuarantinedWithoutPod() {
		path := fmt.Sprintf("/v1/keys/%#x/confirm-stopped", k.GetPubkey())
		h.admin(http.MethodPost, path, fmt.Sprintf(`{"fence":%d%s}`, k.GetFence(), fields), http.StatusNoContent)
		after = h.node.View().Key(k.GetPubkey())
	}
	return after
}

func TestQuarantineCanBeSkippedBeforeGenesis(t *testing.T) {
	t.Parallel()
	imported := func(h *harness) { h.imports(foreignKeys(h.T, 1)...) }
	adopted := func(h *harness) { h.node.AdoptKey(testSeed(), 4) }
	hasSigned := func(h *harness) {
		secret := foreignKeys(h.T, 1)[0]
		h.imports(secret)
		pubkey := secret.PublicKey()
		history := &fsmpb.SigningHistory{Pubkey: pubkey[:], Attestation: &fsmpb.SignedAttestation{Source: 4, Target: 5}}
		h.node.Must(fsmpb.NewCommand(&fsmpb.ImportHistory{
			Histories: []*fsmpb.SigningHistory{history},
		}))
	}
	for name, c := range map[string]struct {
		beforeGenesis bool
		add           func(*harness)
		fields        string
		free          bool
	}{
		"imported":                  {true, imported, "", true},
		"imported with a history":   {true, hasSigned, "", false},
		"adopted and not named":     {true, adopted, "", false},
		"adopted and named":         {true, adopted, `,"named":true`, true},
		"adopted without the check": {true, adopted, `,"withoutChainCheck":true`, true},
		"imported after genesis":    {false, imported, "", false},
		"named after genesis":       {false, adopted, `,"named":true`, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := seeded(t)
			h.checkingActivity(c.beforeGenesis)
			c.add(h)
			k := h.confirmOnlyKey(c.fields)
			require.Equal(t, c.free, k.GetState() == fsmpb.KeyState_KEY_STATE_FREE)
			require.Equal(t, !c.free, fsm.WaitsForChain(k))
		})
	}
}

func TestChainCheckWithoutBlocksNamesTheBeaconNode(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.checkingActivity(false)
		report := h.reportSetter()
		standsStill := func(head uint64) {
			report(facts.Report{
				BeaconProblems: []facts.BeaconProblem{{Host: "a:5052", Behind: true}},
				Chain:          &watcher.Summary{Standstill: &watcher.Standstill{Head: head, Overdue: true}},
			})
			h.advance(time.Minute)
		}
		standsStill(90)
		h.requireAttention("beacon-node")
		standsStill(0)
		require.NotContains(h, h.requireAttention("beacon-node chain-without-blocks")[1].Action,
			"--without-chain-check", "no check waits")

		h.imports(foreignKeys(h.T, 1)...)
		h.confirmOnlyKey("")
		standsStill(90)
		items := h.requireAttention("beacon-node chain-without-blocks")
		require.Regexp(h, "may have no blocks.*has peers", items[0].Action)
		it := items[1]
		require.Contains(h, it.Text, "no blocks after slot 90")
		require.Contains(h, it.Action, "keys confirm-stopped with --without-chain-check")
	})
}

func TestRestoreWaitExplainsAChainWithoutBlocks(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.checkingActivity(false)
		report := h.reportSetter()
		standsStill := func() {
			report(facts.Report{
				BeaconProblems: []facts.BeaconProblem{{Host: "a:5052", Behind: true}},
				Chain:          &watcher.Summary{Standstill: &watcher.Standstill{Head: 90, Overdue: true}},
			})
			h.advance(time.Minute)
		}
		h.change(func(c *api.Config) { c.Overview.Epoch = 384 * time.Second })
		h.node.Clock = func() int64 { return time.Now().UnixMilli() }
		h.node.restored()
		const confirmation = `{"number":1,"validatorsStopped":true,"noDeposits":true,"withoutChainCheck":true}`
		require.Equal(h, http.StatusNoContent,
			h.do(access.RoleAdmin, http.MethodPost, "/v1/restore/confirm", confirmation).Code)
		standsStill()
		require.Contains(h, h.requireAttention("beacon-node chain-without-blocks")[1].Action, "within three epochs")

		h.advance(20 * time.Minute)
		standsStill()
		h.requireAttention("beacon-node")
	})
}

func TestPodsAreNotBlamedBeforeGenesis(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		report := h.reportSetter()
		genesis := time.Now().Add(time.Hour)
		h.change(func(c *api.Config) { c.Overview.Genesis = genesis })
		report(facts.Report{
			Coverage: []shares.Coverage{{Pool: "default", Unserved: 4}},
			Chain:    &watcher.Summary{Standstill: &watcher.Standstill{}},
		})
		h.advance(59 * time.Minute)
		h.requireAttention("")
		require.True(h, genesis.Equal(h.overview().Chain.StartsAt))
		h.advance(2 * time.Minute)
		h.requireAttention("keys-unserved")
		require.Zero(h, h.overview().Chain.StartsAt)
	})
}

func TestChainResetRaisesOneItem(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		report := h.reportSetter()
		odd := []beacon.NodeGenesis{{Host: "a:5052", Time: 200}}
		report(facts.Report{
			OtherGenesis:   &beacon.OtherGenesis{Expected: 100, Nodes: odd},
			BeaconProblems: []facts.BeaconProblem{{Host: "a:5052", Detail: "another network"}},
		})
		h.advance(time.Minute)
		require.Contains(h, h.requireAttention("network-reset")[0].Text,
			"a:5052 has 200. Such a beacon node is not used.")

		report(facts.Report{
			OtherGenesis: &beacon.OtherGenesis{Expected: 100, Nodes: odd, All: true, Stops: true},
			Failing:      map[string]string{node.NetworkCheck: "reset"},
			Chain:        &watcher.Summary{Problem: "the head is old"},
		})
		it := h.requireAttention("network-reset")[0]
		require.Equal(h, "The network was reset", it.Title)
		require.Contains(h, it.Action, "new cluster")
	})
}
