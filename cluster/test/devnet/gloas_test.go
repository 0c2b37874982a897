//go:build devnet

package devnet

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

const (
	gloasEpoch = 13
	filesPool  = "files"
)

// TestGloasForkIsCrossed crosses the fork with two pools. The shared one signs its blocks and
// payloads remotely. The other has keystores, and loses a payload and fees.
//
//nolint:paralleltest // the devnet's folder holds one chain at a time
func TestGloasForkIsCrossed(t *testing.T) {
	relays := make([]*beaconRelay, 3)
	w := newDevnetTest(t, behindRelays(t, relays, "--confirm-attestations", "2"), func(o *Options) {
		o.Gloas, o.Heze = gloasEpoch, 0
	})
	g := &forkTransition{
		sharedPool: &sharedPool{devnetTest: w, T: t},
		ofCluster:  relays,
		ofFiles:    startBeaconRelay(t, w.BeaconAPI),
	}
	g.importKeys()
	g.assertNoVersionRefused(t) // A restart resets the counters.
	g.restartNodes()
	assert.Regexp(t, fmt.Sprint("Gloas on .* in epoch ", gloasEpoch), w.logStatus(t))
	w.awaitSlot(t, w.FirstSlot(gloasEpoch))
	assert.NotContains(t, w.metric(t, "keysteward_enforced_fork_epoch"), "-1",
		"all nodes check versions when the fork begins")
	// The new keys get no client, and Prysm serves the former sync committee in the first epoch of
	// a period.
	w.alarms.May(dutyAlarms...)
	together(t, map[string]func(*testing.T){
		"remote signer": g.proposeRemotely,
		"keystores":     g.loseFees,
		"deposits":      g.queueDeposits,
	})
	w.logStatus(t)
	t.Run("fork versions", g.checkForkVersions)
	t.Run("syncing", g.syncTogether)
	t.Run("finality", g.stopFinality)
}

type forkTransition struct {
	*sharedPool

	remote    *poolPod
	files     *pod
	ofCluster []*beaconRelay
	ofFiles   *beaconRelay
	// loadedAt is the slot in which the pod of the shared pool was seen to work.
	loadedAt uint64
}

// importKeys follows docs/start/run-validators.md, including the check of the chain.
func (g *forkTransition) importKeys() {
	g.configure(1)
	g.setFilesRecipient(g.T, g.Nodes.FundedAddress().Hex())
	g.keysteward(g.T, "keys", "import", g.exportOutside(g.T))
	keys := g.keysIn(g.T, wire.KeyStateResting)
	g.add(keys[:OutsideKeys/2])
	require.NoError(g, g.client.Pool(filesPool).MoveKeys(g.Context(), keys[OutsideKeys/2:]))
	g.keysteward(g.T, "keys", "confirm-stopped", "--all-imported")
	g.remote = g.start("a")
	g.await(g.T, "the end of the quarantine", 6, func() bool { return len(g.keysIn(g.T, wire.KeyStateResting)) == 0 })
	g.files = g.pod("files", OutsideKeys/2)
	g.files.allocate(g.T, "--pool", filesPool, "--out", g.files.path("keys"),
		"--slashing-protection", g.files.path("protection.json"))
	_, start := g.files.documented(g.T)
	g.files.startClient(g.T, append(start, g.ofFiles.validatorFlags()...)...)
	// If a key proposes just after it was loaded, the beacon node has already had the payload built
	// for its default address.
	g.alarms.May("block-paid-elsewhere")
	g.settle(g.remote)
	g.loadedAt = g.Now()
}

func (g *forkTransition) setFilesRecipient(t *testing.T, address string) {
	t.Helper()
	_, err := g.client.Pool(filesPool).Put(t.Context(), wire.PoolSpec{
		Namespaces:        []string{"default"},
		Payer:             wire.PoolSpecPayerPayerExternal,
		WithdrawalAddress: g.Nodes.FundedAddress().Hex(),
		FeeRecipient:      address,
	})
	require.NoError(t, err)
}

func (g *forkTransition) overview(t *testing.T) wire.Overview {
	t.Helper()
	o, err := g.readOverview(t.Context(), t)
	require.NoError(t, err)
	return o
}

// restartNodes requires that the signer's counts survive a rolling restart.
func (g *forkTransition) restartNodes() {
	g.alarms.May("member-unreachable")
	g.awaitSlot(g.T, g.Now()+2)
	before := g.overview(g.T).Duties
	for i := range g.Nodes.APIs() {
		require.NoError(g, g.Nodes.Signal(i, syscall.SIGTERM))
		require.NoError(g, g.Nodes.AwaitEnd(g.Context(), i))
		require.NoError(g, g.Nodes.StartNode(g.Context(), i))
		require.NoError(g, g.Nodes.AwaitReady(g.Context()))
		g.awaitSlot(g.T, g.Now()+2)
	}
	after := g.overview(g.T).Duties
	assert.GreaterOrEqual(g, after.Signed, before.Signed)
	assert.Equal(g, before.Since, after.Since)
}

// proposeRemotely requires that the chain has the shared pool's blocks and payloads, and that the
// cluster reports none as lost.
func (g *forkTransition) proposeRemotely(t *testing.T) {
	t.Helper()
	ours := (&pod{devnetTest: g.devnetTest, keys: g.keys}).indexes(t)
	for range 2 {
		g.awaitProposer(t, func(index uint64) bool { return slices.Contains(ours, index) })
	}
	var duties []Duty
	for epoch, last := uint64(gloasEpoch), g.EpochOf(g.Now()); epoch <= last; epoch++ {
		ofEpoch, err := g.Duties(t.Context(), epoch)
		require.NoError(t, err)
		duties = append(duties, ofEpoch...)
	}
	proposed := tally(duties, func(d Duty) bool {
		return (d.Kind == Block || d.Kind == Payload) && slices.Contains(ours, d.Validator)
	})
	g.logf(t, "the shared pool since the fork: %v", proposed)
	assert.Empty(t, proposed.missed)
	assert.GreaterOrEqual(t, proposed.done[Payload], 2)
	d := g.overview(t).ChainDuties
	for _, p := range slices.Concat(d.MissedProposals, d.LostPayloads) {
		assert.False(t, p.Pool == poolName && uint64(p.Slot) >= g.FirstSlot(gloasEpoch), "reported as lost: %+v", p)
	}
}

// loseFees lets one block pay the pool, one lose its payload, and one pay the pool's former
// address.
func (g *forkTransition) loseFees(t *testing.T) {
	t.Helper()
	ours := g.files.indexes(t)
	propose := func() int64 {
		g.awaitProposer(t, func(index uint64) bool { return slices.Contains(ours, index) })
		slot := g.Now()
		g.logf(t, "the pod with keystores proposes")
		g.awaitSlot(t, slot+1)
		return int64(slot)
	}
	propose()
	g.setFilesRecipient(t, otherRecipient)
	settled := g.Now() + g.FirstSlot(2)
	g.alarms.Must("payload-lost", "block-paid-elsewhere")
	g.ofFiles.set(withholding)
	withheld := propose()
	g.ofFiles.set(healthy)
	g.awaitItem(t, "payload-lost", "default/files", 3)
	g.awaitItem(t, "block-paid-elsewhere", "default/files", 10)
	d := g.overview(t).ChainDuties
	assert.True(t, slices.ContainsFunc(d.LostPayloads, func(p wire.Proposal) bool { return p.Slot == withheld }))
	for _, p := range d.PaidElsewhere {
		if p.Pool == filesPool {
			assert.GreaterOrEqual(t, uint64(p.Slot), settled, "earlier blocks owed their fees to the former address")
		} else {
			assert.LessOrEqual(t, uint64(p.Slot), g.loadedAt+1,
				"only the first blocks of the shared pool may pay the default address")
		}
	}
	assert.Zero(t, d.Day.PaymentUnknown)
}

// queueDeposits pays more deposits than an epoch takes, and compares the estimate for the last one
// with the chain.
func (g *forkTransition) queueDeposits(t *testing.T) {
	t.Helper()
	g.alarms.May("pool-stopped") // These keys get no client.
	staker := g.pod("staker", 9)
	staker.allocate(t, "--remote-signer", "--out", staker.path("config"))
	var last wire.Key
	for key, err := range g.client.Keys(t.Context(), wire.KeyStateHeld) {
		require.NoError(t, err)
		if key.DepositQueue.Place > last.DepositQueue.Place {
			last = key
		}
	}
	require.Positive(t, last.DepositQueue.Place)
	g.logf(t, "%s", g.keysteward(t, "keys", "show", last.Pubkey))
	assert.Contains(t, g.logStatus(t), "in the chain's queue")
	g.awaitStake(t, last.Pubkey, "the validator", 6, func(Stake) bool { return true })
	g.logf(t, "the validator exists %v after the estimate", time.Since(last.DepositQueue.Expected).Round(time.Second))
	assert.WithinDuration(t, last.DepositQueue.Expected, time.Now(), 2*g.EpochTime())
	g.awaitStake(t, last.Pubkey, "the activation", 8, func(s Stake) bool { return s.Status == "active_ongoing" })
}

// syncTogether lets all of the cluster's beacon nodes begin to sync after they have answered in an
// epoch, and then go down.
func (g *forkTransition) syncTogether(t *testing.T) {
	t.Helper()
	g.alarms.Must("attestation-unconfirmed", "beacon-node")
	first := g.EpochOf(g.nextEpoch(1))
	setAt := func(slot uint64, state beaconState) {
		g.awaitSlot(t, slot)
		for _, r := range g.ofCluster {
			r.set(state)
		}
	}
	setAt(g.FirstSlot(first)+g.FirstSlot(1)/2, syncing)
	before := g.overview(t).Duties
	setAt(g.FirstSlot(first+2), down)
	setAt(g.FirstSlot(first+3), healthy)
	after := g.overview(t).Duties
	g.logf(t, "meanwhile %d requests were signed, and %d were not",
		after.Signed-before.Signed, after.Missed-before.Missed)
	assert.Equal(t, before.Missed, after.Missed)
	ours := (&pod{devnetTest: g.devnetTest, keys: g.keys}).indexes(t)
	for epoch := first + 1; epoch < first+3; epoch++ {
		duties, err := g.Duties(t.Context(), epoch)
		require.NoError(t, err)
		counts := countsOf(duties, ours)
		g.logf(t, "on the chain in epoch %d: %+v", epoch, counts)
		assert.Zero(t, counts.MissedAttestations)
	}
}

// stopFinality stops half of the control group.
func (g *forkTransition) stopFinality(t *testing.T) {
	t.Helper()
	g.alarms.Must("chain-not-finalizing")
	require.NoError(t, g.Stop(t.Context(), "control"))
	require.NoError(t, g.launchInterop(t.Context(), "control", 0, ControlKeys/2))
	g.await(t, "chain-not-finalizing", 7, func() bool { return g.alarms.First("chain-not-finalizing").Code != "" })
	assert.Contains(t, g.logStatus(t), "not finalizing")
}
