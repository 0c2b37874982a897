package servertest

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestGenesisValidatorsRaiseAnItemUntilRetired(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		keys := pubkeys(64, 1)
		stake := &fsmpb.Stake{TxHash: make([]byte, 32), Credentials: make([]byte, 32)}
		h.node.Must(fsmpb.NewCommand(&fsmpb.AdoptMoreKeys{
			Found: []*fsmpb.FoundKey{{Pubkey: keys[0], Index: 64, Stake: stake}},
		}))
		require.Contains(h, h.requireAttention("keys-unconfirmed")[0].Text, "1 genesis validator")
		h.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{
			Pubkeys: keys, Reason: fsm.RetiredOperator, Detail: "another team", Force: true,
		}))
		h.observeStatus(keys[0], "active_slashed")
		h.advance(time.Minute)
		h.requireAttention("")
	})
}

func TestSeedStatusSaysIfGenesisValidatorsAreUnseen(t *testing.T) {
	t.Parallel()
	h := newHarness(t, func(c *api.Config) {
		c.Validators.GenesisUnseen = true
		c.Validators.DepositsUnseen = true
	})
	status := read[wire.SeedStatus](t, h.do(access.RoleAdmin, http.MethodGet, "/v1/seed", ""))
	require.True(t, status.GenesisUnseen)
	require.True(t, status.DepositsUnseen)
}

func TestSeedSearchReportsAMissingExecutionClient(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		report := h.reportSetter()
		after := func(network string, withoutExecution bool) {
			h.change(func(c *api.Config) { c.Overview.Network = network })
			report(facts.Report{WithoutExecution: withoutExecution})
			h.overview()
			h.advance(time.Minute)
		}
		after("", true)
		h.requireAttention("")
		after("custom", false)
		h.requireAttention("")
		after("custom", true)
		require.Contains(h, h.requireAttention("seed-unsearched")[0].Action, "--execution-rpc")

		stake := &fsmpb.Stake{TxHash: make([]byte, 32), Credentials: make([]byte, 32)}
		h.node.Must(fsmpb.NewCommand(&fsmpb.AdoptMoreKeys{
			Found: []*fsmpb.FoundKey{{Pubkey: pubkeys(64, 1)[0], Index: 64, Stake: stake}},
		}))
		require.Contains(h, h.requireAttention("keys-unconfirmed")[0].Text, "without an execution client")
	})
}
