package grid

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// doneEpochs returns how many of the epochs 90 to 93 the caller sees as done for a key. The chain
// has an attestation of the key's present pod or pool in each.
func doneEpochs(cluster *factstest.Cluster, c *access.Caller, pubkey []byte, epoch92 time.Time) (done int) {
	view := cluster.View()
	key := view.Key(pubkey)
	results := map[duty.Holder]facts.ChainResult{duty.HolderOf(view, key): {Attested: 1}}
	b := &Builder{
		KeyJudge: &facts.KeyJudge{View: view}, sources: &facts.Sources{}, first: 90, present: 94,
		clock: duty.Clock{Genesis: epoch92.Add(-92 * factstest.Epoch), Epoch: factstest.Epoch},
		chain: facts.ChainEpochs{90: results, 91: results, 92: results, 93: results},
	}
	for _, cell := range b.CellsOfKey(c, key) {
		if cell.State == wire.EpochStateDone {
			done++
		}
	}
	return done
}

func TestCellsOfAKey(t *testing.T) {
	t.Parallel()
	viewer := &access.Caller{Role: access.RoleViewer}
	t.Run("have only the epochs of the caller's pod", func(t *testing.T) {
		t.Parallel()
		c := factstest.New()
		a := c.View().Allocation("ns", "files")
		assigned := time.UnixMilli(a.GetSinceWallMs())
		require.Equal(t, 2, doneEpochs(c, factstest.ViewerOfNamespace("ns"), a.GetKeys()[0], assigned))
		require.Zero(t, doneEpochs(c, factstest.ViewerOfNamespace("other"), a.GetKeys()[0], assigned))
	})
	t.Run("take no results from the pool of a free key", func(t *testing.T) {
		t.Parallel()
		c := factstest.New()
		require.Zero(t, doneEpochs(c, viewer, c.ImportKey(), time.Now()))
	})
	t.Run("are unknown for an unknown key", func(t *testing.T) {
		t.Parallel()
		cells := (&Builder{first: 93, present: 94}).CellsOfKey(viewer, nil)
		require.Equal(t, []wire.EpochCell{{State: wire.EpochStateUnknown}, {State: wire.EpochStateUnknown}}, cells)
	})
}

func TestResultsOfAKeyCover64Epochs(t *testing.T) {
	t.Parallel()
	d := duty.RecentDuties{Epoch: 70, Attested: 1, Missed: 1 << 63, MissedBlocks: 1, LostPayloads: 2}
	require.Equal(t, facts.ChainResult{LostPayloads: 1}, resultOfKey(d, 69))
	require.Equal(t, facts.ChainResult{Attested: 1, LostBlocks: 1}, resultOfKey(d, 70))
	require.Equal(t, facts.ChainResult{Missed: 1}, resultOfKey(d, 7))
	require.Zero(t, resultOfKey(d, 6))
	require.Zero(t, resultOfKey(d, 71))
}
