package signer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func TestUnconfirmedVoteNeverReachesTheLog(t *testing.T) {
	t.Parallel()
	confirmed := thisEpoch
	confirmed.SourceRoot = [32]byte{1}
	confirmed.TargetRoot = [32]byte{2}
	node := beacontest.Start(t, validator.Network{ChainID: 1})
	node.Set(func(n *beacontest.Node) {
		n.HeadSlot = confirmed.Slot
		n.Vote = func(uint64) (source, target beacontest.Root) { return confirmed.SourceRoot, confirmed.TargetRoot }
	})
	c := newCluster(t, func(cfg *Config) {
		var err error
		cfg.Confirmer, err = confirm.NewConfirmer(beaconapi.Config{URL: node.URL, Network: node.Network},
			confirm.Confirmation{Needed: 1, Mode: confirm.Strict}, cfg.Chain.GenesisTime, time.Hour, 32)
		require.NoError(t, err)
	})
	by := requester("pod", "1")
	key := c.allocate(by)
	before := c.entries()
	require.Equal(t, "unconfirmed", c.attest(by, key, thisEpoch, 1))
	require.Equal(t, before, c.entries())
	// The confirmed vote gets as far as the leader, which knows that the key has moved in during
	// this epoch. On a busy machine, the beacon node's answer can take longer than a vote waits.
	require.Eventually(t, func() bool { return c.attest(by, key, confirmed, 2) == "low-watermark" },
		rafttest.Patience, time.Millisecond)
}
