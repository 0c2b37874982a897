//go:build e2e

package lodestar

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/porttest"
)

const (
	poolName      = "full"
	poolRecipient = "0x1111111111111111111111111111111111111111"
)

// These are parts of the texts of the item fork-unprepared.
const (
	nodeLacksFork = "Beacon nodes that would leave the chain"
	noBuilders    = "Pools that register with relays"
	otherGasLimit = "Pools whose gasLimit overrides the network's gas limit of 200000000"
)

// forkTransition is a cluster on its way to Gloas.
type forkTransition struct {
	*cluster

	nodes   []*scheduleNode
	encoder standIn
	gloas   int64 // epoch
}

// TestPoolCrossesGloas does what status asks for before the fork, and then takes both copies of a
// pool with every field across it.
//
//nolint:tparallel // The subtest only ends a pod.
func TestPoolCrossesGloas(t *testing.T) {
	t.Parallel()
	x := startForkTransition(t)
	full := apitest.FullPool(local.WithdrawalAddress, poolRecipient)
	unprepared := full
	unprepared.Builders = nil
	unprepared.BuilderBoostFactor = nil
	unprepared.MinBidGwei = 0
	unprepared.GasLimit = 60_000_000
	x.apply(t, unprepared)
	east := x.startSharing(t, "east", "east", true)
	t.Run("a pod without builder_config", func(t *testing.T) {
		x.awaitSettings(t, x.startSharing(t, "old", "west", false), `"gasLimit":60000000`)
		x.awaitSettings(t, east, `"gasLimit":60000000`)
		x.doDuties(t, x.chain.Slot(time.Now()), east)
		text := x.awaitCauses(t, nodeLacksFork, noBuilders, otherGasLimit)
		t.Log(text)
		require.Regexp(t,
			strings.TrimPrefix(x.nodes[1].URL, "http://")+`\..*: full\..*: full\. Not checked`, text)
		require.NotContains(t, text, "default/old")
	})
	west := x.startSharing(t, "west", "west", true)
	x.awaitCauses(t, nodeLacksFork, noBuilders, otherGasLimit)
	unprepared.GasLimit = full.GasLimit
	x.apply(t, unprepared)
	x.awaitCauses(t, nodeLacksFork, noBuilders)
	x.apply(t, full)
	x.awaitCauses(t, nodeLacksFork)
	x.nodes[1].schedule(t, x.encoder, x.gloas)
	x.awaitCauses(t)

	for _, p := range []standIn{east, west} {
		settings := x.awaitSettings(t, p, `"builderConfig"`)
		assert.JSONEq(t,
			fmt.Sprintf(`{"ethaddress": %q, "gasLimit": 200000000, "graffiti": "Grüße vom Pool%s", "builderConfig": {
			"minBid": 1000, "builderBoostFactor": 90, "builders": [
				{"url": "http://127.0.0.1:1/a", "authData": "0x00ff", "builderPubkeys": [%q], "maxExecutionPayment": 7},
				{"url": "http://localhost:1", "authData": "0x%x", "maxExecutionPayment": 0}]}}`,
				poolRecipient, strings.Repeat(`\u0000`, 16), (*full.Builders)[0].Pubkeys[0], "localhost"), settings)
	}
	x.cross(t, east, west)
	x.awaitCauses(t)
	pool, err := x.client.Pool(poolName).Get(t.Context())
	require.NoError(t, err)
	require.Len(t, pool.Pods, 2)
	require.True(t, pool.Pods[0].Working && pool.Pods[1].Working, pool.Pods)
}

// startForkTransition has the fork ten days ahead, and a second beacon node that lacks it.
func startForkTransition(t *testing.T) *forkTransition {
	t.Helper()
	chain := duties.Chain{
		GenesisTime:           time.Now().Unix() - 4800,
		GenesisValidatorsRoot: "0x" + strings.Repeat("5a", 32),
		SecondsPerSlot:        2,
		SlotsPerEpoch:         8,
	}
	x := &forkTransition{
		nodes:   []*scheduleNode{startScheduleNode(t, chain), startScheduleNode(t, chain)},
		encoder: startStandIn(t, chain, porttest.Reserve(t).String(), true),
		gloas:   chain.Slot(time.Now().Add(10*24*time.Hour)) / chain.SlotsPerEpoch,
	}
	x.nodes[0].schedule(t, x.encoder, x.gloas)
	x.nodes[1].schedule(t, x.encoder, 0)
	x.cluster = startCluster(t, chain.SecondsPerSlot, chain.SlotsPerEpoch,
		"--index-all-deposits", "--beacon-api="+x.nodes[0].URL+","+x.nodes[1].URL,
		fmt.Sprint("--genesis-time=", chain.GenesisTime), "--genesis-validators-root="+chain.GenesisValidatorsRoot)
	x.chain = chain
	return x
}

func (x *forkTransition) apply(t *testing.T, spec wire.PoolSpec) {
	t.Helper()
	_, err := x.client.Pool(poolName).Put(t.Context(), spec)
	require.NoError(t, err)
}

// awaitSettings waits until a client has the pool's four keys, all with the same settings, which
// contain a text. It returns those.
func (x *forkTransition) awaitSettings(t *testing.T, p standIn, text string) (settings string) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		var all []json.RawMessage
		require.NoError(c, p.get(t, "settings", &all))
		require.Len(c, all, 4)
		settings = string(all[0])
		require.Contains(c, settings, text)
		for _, other := range all {
			require.JSONEq(c, settings, string(other))
		}
	}, patience, 100*time.Millisecond)
	return settings
}

// awaitCauses waits until the item has exactly these causes, or until it has ended if there are
// none. It returns its text.
func (x *forkTransition) awaitCauses(t *testing.T, causes ...string) (text string) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		overview, err := x.client.Overview(t.Context())
		require.NoError(c, err)
		text = ""
		for _, item := range overview.Attention.Items {
			if item.Code == "fork-unprepared" {
				text = item.Text
			}
		}
		require.Equal(c, len(causes) > 0, text != "", text)
		for _, cause := range []string{nodeLacksFork, noBuilders, otherGasLimit} {
			require.Equal(c, slices.Contains(causes, cause), strings.Contains(text, cause), text)
		}
	}, patience, 100*time.Millisecond)
	return text
}

// result is the outcome of one request of gloas.mjs.
type result struct {
	Type, Fork, Text string
	Status           int
	Valid            bool
}

// doDuties lets the pods do the duties of a slot at the same time.
func (x *forkTransition) doDuties(t *testing.T, slot int64, pods ...standIn) []result {
	t.Helper()
	results := make([][]result, len(pods))
	var doing sync.WaitGroup
	for i, p := range pods {
		doing.Go(func() {
			assert.NoError(t, p.get(t, fmt.Sprintf("duties?gloas=%d&slot=%d", x.gloas, slot), &results[i]))
		})
	}
	doing.Wait()
	return slices.Concat(results...)
}

// cross moves the fork to the epoch after the next, and judges all duties until two epochs after
// it. Of the two blocks of a slot, exactly one must be signed, and so must every other message.
func (x *forkTransition) cross(t *testing.T, pods ...standIn) {
	t.Helper()
	first := x.chain.Slot(time.Now()) + 1
	x.gloas = first/x.chain.SlotsPerEpoch + 2
	for _, n := range x.nodes {
		n.schedule(t, x.encoder, x.gloas)
	}
	signed := map[string]int{}
	for slot := first; slot < (x.gloas+2)*x.chain.SlotsPerEpoch; slot++ {
		require.NoError(t, sleep.For(t.Context(), time.Until(x.chain.Start(slot))))
		blocks := 0
		for _, r := range x.doDuties(t, slot, pods...) {
			if r.Type == "BLOCK_V2" && r.Status == http.StatusPreconditionFailed {
				continue
			}
			require.True(t, r.Valid, "slot %d: %+v", slot, r)
			signed[r.Fork+" "+r.Type]++
			if r.Type == "BLOCK_V2" {
				blocks++
			}
		}
		require.Equal(t, 1, blocks, "blocks of slot %d", slot)
	}
	t.Log("valid signatures:", signed)
	require.EqualValues(t, 2*x.chain.SlotsPerEpoch, signed["gloas EXECUTION_PAYLOAD_ENVELOPE"])
	want := []string{
		"fulu VALIDATOR_REGISTRATION", "gloas EXECUTION_PAYLOAD_ENVELOPE", "gloas PAYLOAD_ATTESTATION_MESSAGE",
	}
	for _, kind := range []string{
		"BLOCK_V2", "RANDAO_REVEAL", "ATTESTATION", "AGGREGATION_SLOT", "AGGREGATE_AND_PROOF_V2",
		"SYNC_COMMITTEE_MESSAGE",
		"SYNC_COMMITTEE_SELECTION_PROOF",
		"SYNC_COMMITTEE_CONTRIBUTION_AND_PROOF", "PROPOSER_PREFERENCES", "BUILDER_REQUEST_AUTH",
	} {
		want = append(want, "fulu "+kind, "gloas "+kind)
	}
	require.ElementsMatch(t, want, slices.Collect(maps.Keys(signed)))
}
