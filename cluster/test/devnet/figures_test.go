//go:build devnet

package devnet

import (
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

// TestFiguresMatchTheBeaconNodesRewards compares the cluster's figures with the beacon node's
// rewards, across outages of the beacon node and of the cluster. It ends with a restore.
//
//nolint:paralleltest // the devnet's folder holds one chain at a time
func TestFiguresMatchTheBeaconNodesRewards(t *testing.T) {
	relays := make([]*beaconRelay, 1)
	s, keys := newSharedPool(t, 1, behindRelays(t, relays))
	s.add(keys)
	f := &figures{sharedPool: s, ofCluster: relays[0], ofPod: startBeaconRelay(t, s.BeaconAPI)}
	s.settle(s.startWith("a", podOptions{beacon: f.ofPod}))
	s.alarms.Must("pool-stopped", "beacon-node")
	s.alarms.May(dutyAlarms...)
	s.alarms.May("block-paid-elsewhere", "block-lost", "keys-unserved")
	f.loseBeaconNode()
	s.alarms.May("no-leader", "member-unreachable")
	f.loseCluster()
	s.alarms.Must("restore-unconfirmed")
	f.restore()
}

type figures struct {
	*sharedPool

	ofCluster, ofPod *beaconRelay
}

// awaitEpoch returns the overview once it has this epoch or a later one.
func (f *figures) awaitEpoch(epoch uint64) (o wire.Overview) {
	f.await(f.T, "the figures of the epoch", 4, func() bool {
		o, _ = f.readOverview(f.Context(), f.T)
		return uint64(o.ChainDuties.Epoch) >= epoch
	})
	return o
}

// onChain returns the duties of the pool's keys in these epochs, by the beacon node's rewards and
// blocks.
func (f *figures) onChain(first, last uint64) wire.DutyCounts {
	var duties []Duty
	for epoch := first; epoch <= last; epoch++ {
		ofEpoch, err := f.Duties(f.Context(), epoch)
		require.NoError(f, err)
		duties = append(duties, ofEpoch...)
	}
	counts := countsOf(duties, (&pod{devnetTest: f.devnetTest, keys: f.keys}).indexes(f.T))
	f.logf(f.T, "on the chain in epochs %d to %d: %+v", first, last, counts)
	return counts
}

// loseBeaconNode cuts the cluster off from the chain for three epochs. Meanwhile the pod has its
// blocks built for another address, and it misses all of the last epoch.
func (f *figures) loseBeaconNode() {
	f.awaitSlot(f.T, f.nextEpoch(2)) // Just after the keys have moved, any address is right.
	f.ofPod.set(misdirecting)
	first := f.EpochOf(f.nextEpoch(1))
	f.awaitSlot(f.T, f.FirstSlot(first)+2)
	before := f.awaitEpoch(first - 2).ChainDuties
	f.ofCluster.set(down)
	f.awaitSlot(f.T, f.FirstSlot(first+2)-1)
	f.ofPod.set(down)
	f.awaitSlot(f.T, f.FirstSlot(first+3)+2)
	f.ofPod.set(healthy)
	f.ofCluster.set(healthy)

	overview := f.awaitEpoch(first + 2)
	after := overview.ChainDuties
	assert.True(f, hasItem(overview, "pool-stopped", poolName), "the pool missed the whole epoch")
	assert.Zero(f, after.UnreadEpochs)
	a := after.Day
	b := before.Day
	added := wire.DutyCounts{
		Attested: a.Attested - b.Attested, MissedAttestations: a.MissedAttestations - b.MissedAttestations,
		Proposed: a.Proposed - b.Proposed, MissedProposals: a.MissedProposals - b.MissedProposals,
		SyncMessages: a.SyncMessages - b.SyncMessages, MissedSyncMessages: a.MissedSyncMessages - b.MissedSyncMessages,
		LostPayloads: a.LostPayloads - b.LostPayloads,
	}
	assert.Equal(f, f.onChain(uint64(before.Epoch)+1, uint64(after.Epoch)), added)
	f.logStatus(f.T)
	for _, block := range after.PaidElsewhere {
		assert.Equal(f, []string{"pod-a", otherRecipient, poolRecipient},
			[]string{block.Pod, strings.ToLower(block.PaidTo), strings.ToLower(block.OwedTo)})
	}
	assert.EqualValues(f, f.blocksFor(otherRecipient, f.FirstSlot(uint64(after.Epoch)+1)), after.Day.PaidElsewhere)
}

// blocksFor counts the blocks before a slot that have this fee recipient.
func (f *figures) blocksFor(recipient string, before uint64) (n int) {
	for slot := range before {
		block := fetch(f.Context(), f.BeaconAPI+"/eth/v2/beacon/blocks/"+strconv.FormatUint(slot, 10))
		n += strings.Count(strings.ToLower(string(block)), `"fee_recipient":"`+recipient)
	}
	return n
}

// loseCluster kills all nodes for three epochs.
func (f *figures) loseCluster() {
	for i := range f.Nodes.APIs() {
		require.NoError(f, f.Nodes.Signal(i, syscall.SIGKILL))
	}
	f.logf(f.T, "killed all nodes")
	lost := f.EpochOf(f.nextEpoch(1))
	f.awaitSlot(f.T, f.Now()+f.FirstSlot(3))
	require.NoError(f, f.Nodes.Restart(f.Context()))
	require.NoError(f, f.Nodes.AwaitReady(f.Context()))

	overview := f.awaitEpoch(lost + 1)
	d := overview.ChainDuties
	f.logStatus(f.T)
	assert.Equal(f, wire.MissReasonOutage, d.Pods[0].Why)
	assert.False(f, hasItem(overview, "duties-missed", poolName) || hasItem(overview, "pool-stopped", poolName),
		"the pod is not at fault")
	first := uint64(d.Since.Sub(f.TimeOf(0)) / f.EpochTime())
	assert.Less(f, first, lost)
	d.Day.PaidElsewhere = 0
	assert.Equal(f, f.onChain(first, uint64(d.Epoch)), d.Day)
}

// restore requires that the blocks of one whole epoch allow the confirmation.
func (f *figures) restore() {
	backup := f.Path("backup")
	f.keysteward(f.T, "backup", "--out", backup)
	f.keysteward(f.T, "restore", backup, "--force-older", "--yes")
	restored := f.Now()
	f.await(f.T, "the chain's evidence", 3, func() bool {
		r, err := f.client.Restore(f.Context())
		return err == nil && !slices.ContainsFunc(r.Missing, func(m wire.RestoreMissing) bool {
			return m.Code == "liveness"
		})
	})
	f.logf(f.T, "the chain allowed the confirmation %d slots after the restore", f.Now()-restored)
	assert.Greater(f, f.Now()-restored, f.FirstSlot(1))
	assert.LessOrEqual(f, f.Now()-restored, f.FirstSlot(2)+2)
}
