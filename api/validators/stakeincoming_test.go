package validators

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

func TestFirstDepositInTheQueueCountsOnce(t *testing.T) {
	t.Parallel()
	require.EqualValues(t, 8, incomingGwei(fsm.New().View(), nil, beacon.Incoming{DepositsGwei: 40}, 32))
	require.Zero(t, incomingGwei(fsm.New().View(), nil, beacon.Incoming{}, 32),
		"the beacon node has not seen the deposit yet")
}
