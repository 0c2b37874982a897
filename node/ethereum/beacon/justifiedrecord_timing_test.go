package beacon

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

const lastThird = 2 * recordedSlot / 3

func TestRecorderNeverAsksForAVoteBeforeALateBlock(t *testing.T) {
	t.Parallel()
	for _, clockAhead := range []time.Duration{-3 * time.Second, 0, 3 * time.Second} {
		for elected := time.Duration(0); elected < recordedSlot; elected += time.Second {
			timetest.Run(t, func(t *testing.T) {
				r := newRecording(t)
				r.clockAhead = clockAhead
				r.getBlocksAfter(3900 * time.Millisecond)
				<-time.After(elected)
				r.lead(t, upToDate(), 2)
				for _, at := range r.questions() {
					require.Equal(t, lastThird-clockAhead, at)
				}
				r.lead(t, upToDate(), 33)
				require.Empty(t, r.questions(), "an epoch whose first block comes in time needs no vote")
			})
		}
	}
}

func TestRecorderAsksLateInASlotWithoutABlock(t *testing.T) {
	t.Parallel()
	for name, faults := range map[string]beacontest.Faults{
		"healthy":               {},
		"syncing":               {Syncing: true},
		"optimistic":            {Optimistic: true, OptimisticAnswers: true},
		"without configuration": {Intercept: beacontest.Refuse("/config/spec", http.StatusInternalServerError)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				r := newRecording(t)
				votesWithHeadAt(firstRecorded - 1)(r.first)
				r.first.Faults = faults
				state := upToDate()
				r.lead(t, state, 3)
				require.Equal(t, []time.Duration{lastThird, lastThird, lastThird}, r.questions())
				require.EqualValues(t, 99, state.View().HighestJustified())
			})
		})
	}
}

func TestDelayedRecorderWaitsAgain(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		r := newRecording(t)
		votesWithHeadAt(firstRecorded - 1)(r.first)
		r.first.Delay = 1500 * time.Millisecond
		<-time.After(lastThird)
		state := upToDate()
		r.lead(t, state, 2)
		require.Equal(t, []time.Duration{lastThird}, r.questions())
		require.EqualValues(t, 99, state.View().HighestJustified())
	})
}

func TestRecorderAsksANodeThatIsFarBehindOnce(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*beacontest.Node){
		"it stands still": func(*beacontest.Node) {},
		"it catches up": func(n *beacontest.Node) {
			n.After = func(beacontest.Request) { n.Extend(beacontest.Block{Slot: n.HeadSlot + 1}) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				r := newRecording(t)
				votesWithHeadAt(60 * 32)(r.first)
				change(r.first)
				r.lead(t, upToDate(), 70)
				require.Len(t, r.questions(), 1)
			})
		})
	}
}

func TestRecorderRarelyRepeatsAFailedRequestToANodeThatIsFarBehind(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		r := newRecording(t)
		votesWithHeadAt(60 * 32)(r.first)
		r.first.Intercept = beacontest.Refuse("/attestation_data", http.StatusGatewayTimeout)
		r.lead(t, upToDate(), 70)
		require.Len(t, r.questions(), 7)
	})
}
