package beacon

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// recordJustified leads for five slots of epoch 100. The second beacon node has justified epoch
// 10, and the first one epoch 50 unless it is changed.
func recordJustified(t *testing.T, state *fsmtest.State, change func(*beacontest.Node)) {
	t.Helper()
	nodes := nodesByHost{"first": beacontest.New(t, ownNetwork), "second": beacontest.New(t, ownNetwork)}
	nodes["first"].FinalizedEpoch = 49
	nodes["second"].FinalizedEpoch = 9
	change(nodes["first"])
	cfg := Config{
		URL: "http://first", Fallbacks: []string{"http://second"}, Network: ownNetwork,
		HTTP: &http.Client{Transport: nodes}, Timeout: time.Minute,
	}
	recorder, err := NewJustifiedRecorder(cfg, time.Now().Add(-100*32*time.Second), time.Second, 32)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 5500*time.Millisecond)
	defer cancel()
	require.NoError(t, recorder.Run(ctx, state.Session()))
}

// votesWithHeadAt lets the node's votes have the previous epoch as their source.
func votesWithHeadAt(slot uint64) func(*beacontest.Node) {
	return func(n *beacontest.Node) {
		n.SlotsPerEpoch = 32
		n.Extend(beacontest.Block{Slot: slot, Root: beacontest.Root{1}})
		n.Vote = func(uint64) (source, target beacontest.Root) { return source, target }
	}
}

func TestHighestJustifiedEpochOfAnyNodeOfTheNetworkIsRecorded(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change func(*beacontest.Node)
		want   uint64
	}{
		"healthy":          {func(*beacontest.Node) {}, 50},
		"lower":            {func(n *beacontest.Node) { n.FinalizedEpoch = 1 }, 10},
		"syncing":          {func(n *beacontest.Node) { n.Syncing = true }, 50},
		"optimistic":       {func(n *beacontest.Node) { n.OptimisticAnswers = true }, 50},
		"from the future":  {func(n *beacontest.Node) { n.FinalizedEpoch = 1000 }, 99},
		"of another chain": {func(n *beacontest.Node) { n.Network.ChainID++ }, 10},
		"down":             {func(n *beacontest.Node) { n.Down = true }, 10},
		"hanging":          {func(n *beacontest.Node) { n.Hangs = true }, 10},

		"before the epoch's first block": {votesWithHeadAt(100*32 - 1), 99},
		"after that block":               {votesWithHeadAt(100 * 32), 50},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				state := upToDate()
				recordJustified(t, state, test.change)
				require.Equal(t, test.want, state.View().HighestJustified())

				index := state.View().Meta().GetAppliedIndex()
				recordJustified(t, state, test.change)
				require.Equal(t, index, state.View().Meta().GetAppliedIndex(), "written again")
			})
		})
	}
}

func TestJustifiedEpochIsNotProposedBelowItsLevel(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		state := fsmtest.New("c")
		recordJustified(t, state, func(*beacontest.Node) {})
		require.Zero(t, state.View().HighestJustified())
	})
}
