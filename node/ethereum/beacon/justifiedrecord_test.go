package beacon

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

const (
	recordedSlot = 12 * time.Second
	// firstRecorded is the first slot of epoch 100.
	firstRecorded = 100 * 32
)

// recording has two beacon nodes. The first has justified epoch 50, and the second epoch 10.
type recording struct {
	first, second *beacontest.Node
	genesis       time.Time
	// clockAhead is how far the leader's clock is ahead of the beacon nodes' clocks.
	clockAhead time.Duration
}

// newRecording lets epoch 100 begin now.
func newRecording(t *testing.T) *recording {
	t.Helper()
	r := &recording{first: beacontest.New(t, ownNetwork), second: beacontest.New(t, ownNetwork)}
	r.genesis = time.Now().Add(-firstRecorded * recordedSlot)
	for _, n := range []*beacontest.Node{r.first, r.second} {
		n.GenesisTime = r.genesis.Unix()
		n.Spec["SECONDS_PER_SLOT"] = "12"
	}
	r.first.FinalizedEpoch = 49
	r.second.FinalizedEpoch = 9
	return r
}

// lead runs the recorder for a number of slots.
func (r *recording) lead(t *testing.T, state *fsmtest.State, slots int) {
	t.Helper()
	cfg := beaconapi.Config{
		URL: "http://first", Fallbacks: []string{"http://second"}, Network: ownNetwork,
		HTTP: &http.Client{Transport: nodesByHost{"first": r.first, "second": r.second}}, Timeout: time.Minute,
	}
	recorder, err := NewJustifiedRecorder(cfg, r.genesis.Add(-r.clockAhead), recordedSlot, 32)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(slots)*recordedSlot)
	defer cancel()
	require.NoError(t, recorder.Run(ctx, state.Session()))
}

// getBlocksAfter lets each block reach the first node at this time of its slot.
func (r *recording) getBlocksAfter(wait time.Duration) {
	votesWithHeadAt(firstRecorded - 1)(r.first)
	r.first.Before = func() {
		if slot := uint64((time.Since(r.genesis) - wait) / recordedSlot); slot > r.first.HeadSlot {
			r.first.Extend(beacontest.Block{Slot: slot})
		}
	}
}

// questions returns the time within its slot of each request for the first node's votes.
func (r *recording) questions() (times []time.Duration) {
	for _, q := range r.first.Take("/attestation_data") {
		times = append(times, q.At.Sub(r.genesis)%recordedSlot)
	}
	return times
}

// recordJustified leads for five slots of epoch 100, after it has changed the first node.
func recordJustified(t *testing.T, state *fsmtest.State, change func(*beacontest.Node)) {
	t.Helper()
	r := newRecording(t)
	change(r.first)
	r.lead(t, state, 5)
}

// votesWithHeadAt lets the node's votes have the previous epoch as their source.
func votesWithHeadAt(slot uint64) func(*beacontest.Node) {
	return func(n *beacontest.Node) {
		n.SlotsPerEpoch = 32
		n.Extend(beacontest.Block{Slot: slot, Root: beacontest.Root{1}})
		n.Vote = func(uint64) (source, target beacontest.Root) { return source, target }
	}
}

func TestHighestJustifiedEpochIsRecorded(t *testing.T) {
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
		"far behind":                     {votesWithHeadAt(60 * 32), 99},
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

func TestCheckpointsAreReadAgainOnlyForAnotherChain(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		r := newRecording(t)
		votesWithHeadAt(firstRecorded)(r.first)
		r.first.Before = func() {
			slot := uint64(time.Since(r.genesis) / recordedSlot)
			if slot <= r.first.HeadSlot {
				return
			}
			b := beacontest.Block{Slot: slot, Root: beacontest.Root{byte(slot - firstRecorded + 1)}}
			b.Parent = beacontest.Root{b.Root[0] - 1}
			if slot == firstRecorded+3 {
				b.Parent = beacontest.Root{0xff}
				r.first.FinalizedEpoch = 60
			}
			r.first.Extend(b)
		}
		state := upToDate()
		r.lead(t, state, 6)
		require.EqualValues(t, 61, state.View().HighestJustified())
		require.Len(t, r.first.Take("/finality_checkpoints"), 2)
	})
}
