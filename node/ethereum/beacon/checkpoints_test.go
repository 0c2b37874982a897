package beacon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

// Prysm up to 7.1.8 does not mark its finalized state.
func TestKeysAreRetiredByTheFinalizedCheckpoint(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 3)
	s := newServer(t)
	s.Stake(keys[0], "exited_unslashed") // in epoch 90
	s.Stake(keys[1], "active_slashed")
	s.Stake(keys[2], "exited_unslashed").FinalStatus = "active_exiting"
	s.Set(func(s *server) {
		s.NeverFinal = true
		s.FinalizedEpoch = 89
	})
	d, _ := newController(t, s)
	require.ErrorIs(t, d.scanKeys(t.Context(), c), errNotFinal)
	require.Empty(t, c.reason(keys[0]))
	require.Equal(t, fsm.RetiredSlashed, c.reason(keys[1]))

	s.Set(func(s *server) { s.FinalizedEpoch = 90 })
	require.NoError(t, d.scanKeys(t.Context(), c))
	require.Equal(t, fsm.RetiredExited, c.reason(keys[0]))
	require.Empty(t, c.reason(keys[2]))
}

func TestJustifiedEpochNeedsAHeadInThePresentEpoch(t *testing.T) {
	t.Parallel()
	r := newReplay(t)
	epoch, err := r.exits().JustifiedEpoch(t.Context(), 88)
	require.NoError(t, err)
	require.EqualValues(t, 3, epoch)
	_, err = r.exits().JustifiedEpoch(t.Context(), 96)
	require.ErrorIs(t, err, beaconapi.ErrSyncing)
	r.cfg.Network.ChainID++
	_, err = r.exits().JustifiedEpoch(t.Context(), 88)
	require.ErrorIs(t, err, beaconapi.ErrForeign)
}
