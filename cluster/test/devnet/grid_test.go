//go:build devnet

package devnet

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

// TestGridMatchesTheBeaconNodesRewards freezes a validator client for half an epoch, and compares
// the cells of that epoch and the next with the beacon node's rewards.
//
//nolint:paralleltest // the devnet's folder holds one chain at a time
func TestGridMatchesTheBeaconNodesRewards(t *testing.T) {
	w := newDevnetTest(t)
	w.alarms.May(dutyAlarms...)
	w.alarms.May("keys-idle")
	w.keysteward(t, "keys", "import", w.exportOutside(t))
	w.keysteward(t, "keys", "confirm-stopped", "--all-imported", "--without-chain-check")
	p := w.pod("remote", OutsideKeys)
	first := w.EpochOf(p.startRemote(t)) + 1
	last := first + 1
	w.awaitSlot(t, w.FirstSlot(first)+w.FirstSlot(1)/4)
	require.NoError(t, w.Nodes.SignalProgram(p.name, syscall.SIGSTOP))
	w.awaitSlot(t, w.Now()+w.FirstSlot(1)/2)
	require.NoError(t, w.Nodes.SignalProgram(p.name, syscall.SIGCONT))

	w.awaitSlot(t, w.FirstSlot(last+2))
	var cells []wire.EpochCell
	w.await(t, "the chain's results in the grid", 1, func() bool {
		grid, err := w.client.EpochGrid(t.Context(), client.HealthFilter{Namespace: "default", Pod: p.name}, 1)
		require.NoError(t, err)
		cells = grid.Rows[0].Cells[int64(first)-grid.FirstEpoch:]
		return cells[last-first].Source == wire.EpochSourceChain
	})
	w.logStatus(t)
	var lost int64
	for epoch := first; epoch <= last; epoch++ {
		duties, err := w.Duties(t.Context(), epoch)
		require.NoError(t, err)
		rewarded := countsOf(duties, p.indexes(t))
		cell := cells[epoch-first]
		w.logf(t, "epoch %d: cell %+v, beacon node %+v", epoch, cell, rewarded)
		assert.Equal(t, wire.EpochSourceChain, cell.Source, "epoch %d", epoch)
		assert.EqualValues(t, rewarded.Attested, cell.Attested, "attested in epoch %d", epoch)
		assert.EqualValues(t, rewarded.MissedAttestations, cell.Expected-cell.Attested, "missed in epoch %d", epoch)
		assert.EqualValues(t, rewarded.Proposed, cell.Blocks, "blocks in epoch %d", epoch)
		assert.EqualValues(t, rewarded.MissedProposals, cell.LostBlocks, "lost blocks in epoch %d", epoch)
		lost += rewarded.MissedAttestations
	}
	assert.Positive(t, lost, "the frozen client must lose attestations")
}
