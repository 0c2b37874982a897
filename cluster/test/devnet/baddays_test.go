//go:build devnet

package devnet

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

// TestBadDaysOfBeaconNodesAndClients breaks the beacon nodes and clients of a shared pool with two
// copies. One pod has a released proxy.
//
//nolint:paralleltest // the devnet's folder holds one chain at a time
func TestBadDaysOfBeaconNodesAndClients(t *testing.T) {
	s, keys := newSharedPool(t, 2)
	s.add(keys)
	d := &outageTest{
		sharedPool: s,
		beaconA:    startBeaconRelay(t, s.BeaconAPI),
		beaconB:    startBeaconRelay(t, s.BeaconAPI),
	}
	d.a = s.startWith("a", podOptions{beacon: d.beaconA})
	d.b = s.startWith("b", podOptions{beacon: d.beaconB, released: true})
	s.settle(d.a, d.b)
	s.from = s.Now() + 1
	begin := s.EpochOf(s.from)

	// The released proxy goes first, so that the pool depends on its recovery.
	s.alarms.May("pod-failed") // It can end before the next look at the list.
	d.restartBeaconNode(d.b, d.beaconB)
	d.restartBeaconNode(d.a, d.beaconA)
	s.noneMissed("beacon nodes restarted in turn")
	s.alarms.Must("keys-unserved", "pool-stopped", "pod-failed")
	s.alarms.May(dutyAlarms...)
	d.stopBothBeaconNodes()
	s.alarms.Must("signing-failed")
	d.updateToBadClient()
	s.noneMissed("update to a refused client")
	cutOff := s.from
	s.alarms.Must("signing-paused")
	d.losePeers()
	paused := s.from
	d.awaitProposals(3)
	s.noneMissed("no peers, pod paused")

	duties := s.assertDuties(t, begin, s.EpochOf(s.from))
	ours := d.validators()
	unpaused := tally(duties, func(d Duty) bool {
		return cutOff <= d.Slot && d.Slot < paused && slices.Contains(ours, d.Validator)
	})
	s.logf(t, "no peers, %d slots until the pause: %v", paused-cutOff, unpaused)
	assert.Less(t, unpaused.done[Block], unpaused.due[Block], "the chain lacks the block that the cluster reported")
}

// outageTest is a pool of two pods, each with its own beacon node.
type outageTest struct {
	*sharedPool

	a, b             *poolPod
	beaconA, beaconB *beaconRelay
}

// restartBeaconNode keeps a beacon node down until its pod has failed.
func (d *outageTest) restartBeaconNode(p *poolPod, beacon *beaconRelay) {
	d.awaitSlotEnd()
	beacon.set(down)
	d.awaitFailure(p, 3)
	pool, err := d.client.Pool(poolName).Get(d.Context())
	require.NoError(d, err)
	assert.Zero(d, pool.UnservedKeys, "the other pod serves all keys")
	assert.EqualValues(d, OutsideKeys, pool.KeysLackingCopies, "a failed pod is no copy")
	beacon.set(healthy)
	d.awaitRecovery(p)
}

// stopBothBeaconNodes loses duties, so the next step is judged from the recovery on.
func (d *outageTest) stopBothBeaconNodes() {
	d.beaconA.set(down)
	d.beaconB.set(down)
	// The item needs a whole epoch without attestations, and then waits for 30 s.
	d.awaitTimed("keys-unserved", 4, func() bool { return d.hasItem("keys-unserved") })
	d.beaconA.set(healthy)
	d.beaconB.set(healthy)
	d.awaitRecovery(d.a)
	d.awaitRecovery(d.b)
	d.awaitTimed("the end of keys-unserved", 1, func() bool { return !d.hasItem("keys-unserved") })
	d.from = d.Now() + 1
}

// updateToBadClient starts two new pods, so that both copies of some keys belong to them. It ends
// with the rollback.
func (d *outageTest) updateToBadClient() {
	const epochs = 6 // A pod fails only after it has had its keys for four.
	bad := []*poolPod{d.startWith("c", podOptions{malformed: true}), d.startWith("d", podOptions{malformed: true})}
	end := d.Now() + d.FirstSlot(epochs)
	d.await(d.T, "a key that belongs to both new pods", 2, func() bool {
		other := bad[1].share()
		return slices.ContainsFunc(bad[0].share(), func(key string) bool { return slices.Contains(other, key) })
	})
	d.awaitTimed("the failure of the new pods", epochs+2, func() bool {
		failed := true
		for _, p := range bad {
			require.False(d, p.isReady(), "%s is ready, so the update would continue", p.name)
			failed = failed && p.status().State == "failed"
		}
		return failed && d.Now() >= end
	})
	for _, p := range bad {
		log, err := os.ReadFile(d.Path(p.name+"-proxy", "log"))
		require.NoError(d, err)
		assert.Contains(d, string(log), "attestation: missing", "the signer refused the attestations of %s", p.name)
		p.preStop()()
	}
}

// losePeers lets pod a win the races for blocks and publish none, until the cluster names it and
// the operator pauses it. The next step is judged from then on.
func (d *outageTest) losePeers() {
	d.beaconA.set(withoutPeers)
	d.beaconB.set(slow)
	d.awaitBlame("block-lost", 8)
	d.keysteward(d.T, "pause", "--pod", "default/"+d.a.name, "--reason", "its beacon node has no peers")
	d.from = d.Now() + 1
	d.awaitFailure(d.a, 1)
}

// awaitBlame waits for an item that names pod a. None of its kind may name pod b.
func (d *outageTest) awaitBlame(code string, epochs uint64) {
	d.alarms.Must(code)
	d.awaitTimed(code, epochs, func() bool {
		overview, _ := d.readOverview(d.Context(), d.T)
		assert.False(d, hasItem(overview, code, "default/"+d.b.name), "%s names the healthy pod", code)
		return hasItem(overview, code, "default/"+d.a.name)
	})
	d.logStatus(d.T)
	d.logf(d.T, "%s", d.keysteward(d.T, "pools", "get", poolName))
}

func (d *outageTest) awaitFailure(p *poolPod, epochs uint64) {
	d.awaitTimed("the failure of "+p.name, epochs, func() bool { return p.status().State == "failed" && !p.isReady() })
}

func (d *outageTest) awaitRecovery(p *poolPod) {
	d.awaitTimed("the recovery of "+p.name, 3, func() bool {
		status := p.status()
		return status.State == "ready" && status.Working && p.isReady()
	})
}

// awaitTimed also prints how long it has waited.
func (d *outageTest) awaitTimed(what string, epochs uint64, done func() bool) {
	from := d.Now()
	d.await(d.T, what, epochs, done)
	d.logf(d.T, "%s: after %d slots", what, d.Now()-from)
}

// hasItem reports whether an attention item has this code.
func (d *outageTest) hasItem(code string) bool {
	overview, err := d.readOverview(d.Context(), d.T)
	require.NoError(d, err)
	return slices.ContainsFunc(overview.Attention.Items, func(item wire.AttentionItem) bool {
		return item.Code == code
	})
}
