package signer

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// newForkedCluster has a beacon node on which version 0x08000000 has replaced 0x07000000 in slot
// 3200, the first of epoch 100.
func newForkedCluster(t *testing.T) cluster {
	t.Helper()
	node := beacontest.Start(t, validator.Network{ChainID: 1})
	node.Set(func(n *beacontest.Node) {
		n.HeadSlot = 3200
		n.Spec = map[string]any{
			"GENESIS_FORK_VERSION": "0x00000000", "FULU_FORK_EPOCH": "0", "FULU_FORK_VERSION": "0x07000000",
			"GLOAS_FORK_EPOCH": "100", "GLOAS_FORK_VERSION": "0x08000000",
		}
	})
	c := newCluster(t, func(cfg *Config) {
		var err error
		cfg.ForkVersions, err = confirm.NewForkVersions(beaconapi.Config{URL: node.URL, Network: node.Network},
			cfg.Chain.GenesisTime, time.Hour, 32)
		require.NoError(t, err)
	})
	knowsFork := func() bool { return c.forkVersions.Check(t.Context(), [4]byte{7}, 100) != nil }
	require.Eventually(t, knowsFork, rafttest.Patience, time.Millisecond)
	return c
}

func TestMessagesAroundAFork(t *testing.T) {
	t.Parallel()
	const (
		outdated = `{"previous_version":"0x06000000","current_version":"0x07000000","epoch":"0"}`
		updated  = `{"previous_version":"0x07000000","current_version":"0x08000000","epoch":"100"}`
	)
	c := newForkedCluster(t)
	by := requester("pod", "1")
	key := c.allocate(by)
	root := fmt.Sprintf(`"0x%064x"`, 0)
	recipient := fmt.Sprintf(`"fee_recipient":"0x%040x"`, 1)
	sign := func(fork, payload string, at uint64) string {
		body := `{"fork_info":{"fork":` + fork + `,"genesis_validators_root":` + root +
			`},"type":` + fmt.Sprintf(payload, at) + `}`
		m, err := message.Parse([]byte(body), message.Network{SlotsPerEpoch: 32})
		require.NoError(t, err)
		if _, err := c.Sign(t.Context(), by, key, m); err != nil {
			return ReasonOf(err)
		}
		return ""
	}
	// Each payload has the first slot or epoch for which the former version is invalid.
	for payload, first := range map[string]uint64{
		`"RANDAO_REVEAL","randao_reveal":{"epoch":"%d"}`:      100,
		`"AGGREGATION_SLOT","aggregation_slot":{"slot":"%d"}`: 3200,
		// The fork's first block includes the messages of the slot before, with the former version.
		`"SYNC_COMMITTEE_MESSAGE","sync_committee_message":{"slot":"%d","beacon_block_root":` +
			root + `}`: 3200,
		`"SYNC_COMMITTEE_SELECTION_PROOF",` +
			`"sync_aggregator_selection_data":{"slot":"%d","subcommittee_index":"0"}`: 3200,
		`"PROPOSER_PREFERENCES","proposer_preferences":{"proposal_slot":"%d",` +
			`"validator_index":"1","target_gas_limit":"1",` +
			`"dependent_root":` + root + `,` + recipient + `}`: 3232,
	} {
		require.Empty(t, sign(outdated, payload, first-1), payload)
		require.Equal(t, "fork-version", sign(outdated, payload, first), payload)
		require.Empty(t, sign(updated, payload, first-1), payload)
		require.Empty(t, sign(updated, payload, first), payload)
	}
	registration := `"VALIDATOR_REGISTRATION","validator_registration":{"timestamp":"%d","gas_limit":"1",` + recipient +
		`,"pubkey":"` + key.String() + `"}`
	require.Empty(t, sign(outdated, registration, 1), "it has the genesis version in every fork")

	require.Equal(t, "low-watermark", c.attest(by, key, thisEpoch, 1))
	for _, duty := range []string{
		`"ATTESTATION","attestation":{"slot":"%d","index":"0","beacon_block_root":` + root +
			`,"source":{"epoch":"100","root":` + root + `},"target":{"epoch":"101","root":` + root + `}}`,
		`"BLOCK_V2","beacon_block":{"version":"FULU","block_header":{"slot":"%d","proposer_index":"1","parent_root":` +
			root +
			`,"state_root":` + root + `,"body_root":` + root + `}}`,
	} {
		before := c.entries()
		require.Equal(t, "fork-version", sign(outdated, duty, 3232))
		require.Equal(t, before, c.entries())
		require.Empty(t, sign(updated, duty, 3232), "the refused request has not taken the duty")
	}
}
