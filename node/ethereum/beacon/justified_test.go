package beacon

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
)

func TestAgreedChainNeedsSyncedNodesOnOneChain(t *testing.T) {
	t.Parallel()
	syncing := func(s *server) { s.Syncing = true }
	syncingAt := func(s *server, finalized uint64) {
		s.Syncing = true
		s.FinalizedEpoch = finalized
	}
	lagsElsewhere := func(s *server) {
		s.Blocks[0].Slot = 97
		s.HeadSlot = 97
	}
	for name, test := range map[string]struct {
		first, second func(*server)
		fails         error
		says          string
	}{
		"both agree":                 {},
		"one lags on the same chain": {first: func(s *server) { s.HeadSlot = 98 }},
		"one is down": {
			first: func(s *server) { s.Down = true },
			says:  "remove it from --beacon-api",
		},
		"one hangs": {
			first: func(s *server) { s.Hangs = true },
			says:  "remove it from --beacon-api",
		},
		"one is on another network":     {first: func(s *server) { s.Network.ChainID++ }},
		"one syncs from an old epoch":   {first: func(s *server) { syncingAt(s, 0) }},
		"both sync":                     {first: syncing, second: syncing, fails: beaconapi.ErrSyncing},
		"one has justified less":        {first: func(s *server) { s.FinalizedEpoch = 0 }, fails: ErrNodesDisagree},
		"one syncs, but justified more": {first: func(s *server) { syncingAt(s, 2) }, fails: ErrNodesDisagree},
		"one has another head": {
			first: func(s *server) { s.Blocks[1].Root = beacontest.Root{3} },
			fails: ErrNodesDisagree,
		},
		"one lags on another chain": {first: lagsElsewhere, fails: ErrNodesDisagree},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var urls []string
			for _, change := range []func(*server){test.first, test.second} {
				s := newServer(t)
				s.Set(func(s *server) {
					s.FinalizedEpoch = 1
					s.Extend(beacontest.Block{Slot: 98, Root: beacontest.Root{1}})
					s.Extend(beacontest.Block{Slot: 99, Root: beacontest.Root{2}})
					if change != nil {
						change(s)
					}
				})
				urls = append(urls, s.URL)
			}
			e, err := NewExits(beaconapi.Config{
				URL: urls[0], Fallbacks: urls[1:], Network: testNetwork, Timeout: 6 * time.Second,
			})
			require.NoError(t, err)
			agreed, err := e.AgreedChain(t.Context())
			if test.says != "" {
				require.ErrorContains(t, err, test.says)
				return
			}
			require.ErrorIs(t, err, test.fails)
			if err == nil {
				require.Equal(t, Justified{HeadSlot: 99, Epoch: 2}, agreed)
			}
		})
	}
}
