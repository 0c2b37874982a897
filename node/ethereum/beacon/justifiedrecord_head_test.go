package beacon

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestJustifiedEpochWithoutAHeadUsesCheckpoints(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		state := upToDate()
		recordJustified(t, state, func(n *beacontest.Node) {
			votesWithHeadAt(100*32 - 1)(n)
			n.Intercept = beacontest.Reply("/headers/", beacontest.Refusal(http.StatusBadRequest))
		})
		require.EqualValues(t, 50, state.View().HighestJustified())
	})
}
