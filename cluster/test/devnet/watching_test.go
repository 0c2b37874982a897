//go:build devnet

package devnet

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

// TestWatchingFindsKeysThatRunElsewhere imports keys of which half still run in their old validator
// client. Of the others, one is started outside the cluster later, and the rest go to a pod whose
// client is stopped.
//
//nolint:paralleltest // the devnet's folder holds one chain at a time
func TestWatchingFindsKeysThatRunElsewhere(t *testing.T) {
	w := newDevnetTest(t)
	w.alarms.Must("key-runs-elsewhere")
	w.alarms.May("keys-idle")
	const moved = OutsideKeys / 2
	keystores := w.exportOutside(t)
	require.NoError(t, w.launchInterop(t.Context(), Outside, ControlKeys+moved, OutsideKeys-moved))
	w.keysteward(t, "keys", "import", keystores)
	w.keysteward(t, "keys", "confirm-stopped", "--all-imported")
	w.awaitItem(t, "key-runs-elsewhere", "", 3)
	w.await(t, "the end of the quarantine", 5, func() bool { return len(w.keysIn(t, wire.KeyStateFree)) >= moved })

	p := w.pod("remote", moved-1)
	from := p.startRemote(t)
	free := w.keysIn(t, wire.KeyStateFree)
	require.Len(t, free, 1)
	index := func(key string) uint64 {
		stake, err := w.Stake(t.Context(), key)
		require.NoError(t, err)
		return uint64(stake.Index)
	}
	require.NoError(t, w.launchInterop(t.Context(), "returned", int(index(free[0])), 1))
	w.awaitSlot(t, max(from+4, w.nextEpoch(1)+6))
	w.alarms.Must("duties-missed")
	w.alarms.May("block-missed", "proposals-failing", "pool-stopped")
	stopped := p.stop(t)
	w.killLeader(t)

	seen := map[int64]wire.ChainDuties{}
	w.await(t, "the stopped client in the status", 3, func() bool {
		overview, _ := w.readOverview(t.Context(), t)
		seen[overview.ChainDuties.Epoch] = overview.ChainDuties
		return hasItem(overview, "duties-missed", "default/remote")
	})
	w.logf(t, "the client was named %d slots after its stop", w.Now()-stopped)
	assert.LessOrEqual(t, w.Now()-stopped, w.FirstSlot(3))
	w.awaitItem(t, "key-runs-elsewhere", "key "+free[0], 1)
	var status string
	// The command may ask another node, which learns of the item only with the leader's next
	// report.
	w.await(t, "the stopped client in the output of status", 1, func() bool {
		// fails because something needs attention
		status, _ = w.Nodes.Keysteward(t.Context(), "status", "-o", "wide")
		return strings.Contains(status, "default/remote misses duties")
	})
	w.logf(t, "%s%s", status, w.keysteward(t, "keys", "show", p.keys[0]))
	assert.Contains(t, strings.Join(strings.Fields(status), " "), "The remote signer received no signing requests.")
	assert.Equal(t, 1, strings.Count(w.keysteward(t, "pause", "--list"), "\n"), "only the returned key is paused")

	var ofPod []uint64
	for _, key := range p.keys {
		ofPod = append(ofPod, index(key))
	}
	compared := 0
	for epoch, figures := range seen {
		i := slices.IndexFunc(figures.Pods, func(g wire.DutyGroup) bool { return g.Pod == p.name })
		if i < 0 {
			continue
		}
		compared++
		duties, err := w.Duties(t.Context(), uint64(epoch))
		require.NoError(t, err)
		w.logf(t, "epoch %d: pod %+v, pool %+v", epoch, figures.Pods[i], figures.Pools[0].Counts)
		assert.Equal(t, countsOf(duties, ofPod), figures.Pods[i].Counts, "pod in epoch %d", epoch)
		assert.Equal(t, countsOf(duties, append(ofPod, index(free[0]))), figures.Pools[0].Counts,
			"pool in epoch %d", epoch)
	}
	assert.GreaterOrEqual(t, compared, 2, "one epoch with duties and one without")

	quarantined := w.keysIn(t, wire.KeyStateResting)
	assert.Len(t, quarantined, OutsideKeys-moved)
	for _, key := range quarantined {
		assert.GreaterOrEqual(t, index(key), uint64(ControlKeys+moved))
	}
	slashed, err := Ask[[]Stake](t.Context(), w.Devnet,
		"/eth/v1/beacon/states/head/validators?status=active_slashed,exited_slashed", "")
	require.NoError(t, err)
	assert.Empty(t, slashed)
}

func hasItem(o wire.Overview, code, object string) bool {
	return slices.ContainsFunc(o.Attention.Items, func(it wire.AttentionItem) bool {
		return it.Code == code && it.Object == object
	})
}

func (w *devnetTest) awaitItem(t *testing.T, code, object string, epochs uint64) {
	t.Helper()
	w.await(t, code+" "+object, epochs, func() bool {
		overview, _ := w.readOverview(t.Context(), t)
		return hasItem(overview, code, object)
	})
	w.logf(t, "attention: %s %.14s", code, object)
}

func countsOf(duties []Duty, validators []uint64) wire.DutyCounts {
	s := tally(duties, func(d Duty) bool { return slices.Contains(validators, d.Validator) })
	return wire.DutyCounts{
		Attested: int64(s.done[Attestation]), MissedAttestations: int64(s.due[Attestation] - s.done[Attestation]),
		Proposed: int64(s.done[Block]), MissedProposals: int64(s.due[Block] - s.done[Block]),
		SyncMessages: int64(s.done[SyncMessage]), MissedSyncMessages: int64(s.due[SyncMessage] - s.done[SyncMessage]),
		LostPayloads: int64(s.due[Payload] - s.done[Payload]),
	}
}
