//go:build devnet

package devnet

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestCopiesAreBlamedOnlyForTheirFaults checks that the cluster blames no healthy copy, and names
// one that loses its blocks or asks for none.
//
//nolint:paralleltest // the devnet's folder holds one chain at a time
func TestCopiesAreBlamedOnlyForTheirFaults(t *testing.T) {
	const healthyEpochs = 20
	s, keys := newPoolWithoutReleases(t, 2)
	s.add(keys)
	former := []*poolPod{s.start("old-a"), s.start("old-b")}
	s.settle(former...)
	s.from = s.Now() + 1
	begin := s.EpochOf(s.from)
	d := &outageTest{
		sharedPool: s,
		beaconA:    startBeaconRelay(t, s.BeaconAPI),
		beaconB:    startBeaconRelay(t, s.BeaconAPI),
	}

	s.awaitSlot(t, s.nextEpoch(3))
	d.a = d.replace(former[0], "a", d.beaconA)
	d.b = d.replace(former[1], "b", d.beaconB)
	s.settle(d.a, d.b)
	s.awaitSlot(t, s.nextEpoch(4))
	s.awaitSlotEnd()
	s.killLeader(t)
	s.awaitSlot(t, max(s.FirstSlot(begin+healthyEpochs), s.nextEpoch(6)))
	s.noneMissed("rolling update, killed leader")
	s.logf(t, "%s", s.keysteward(t, "pools", "get", poolName))
	for _, p := range []*poolPod{d.a, d.b} {
		if results := p.status().Results; assert.NotNil(t, results, p.name) {
			assert.Empty(t, results.Faults, p.name)
			assert.Positive(t, results.Votes, p.name)
		}
	}

	// Pod a would win every race for a block, and publishes none.
	s.alarms.May("block-missed", "proposals-failing")
	cutOff := s.from
	d.beaconA.set(withoutPeers)
	d.beaconB.set(slow)
	d.awaitBlame("block-lost", 8)
	named := s.Now() + 1
	s.from = named
	d.awaitProposals(5)
	s.noneMissed("no peers, without an operator")

	d.beaconA.set(withoutBlocks)
	d.beaconB.set(healthy)
	d.awaitBlame("pod-skips-duties", 12)
	s.noneMissed("one copy asks for no blocks")

	duties := s.assertDuties(t, begin, s.EpochOf(s.from))
	ours := d.validators()
	unnoticed := tally(duties, func(d Duty) bool {
		return cutOff <= d.Slot && d.Slot < named && slices.Contains(ours, d.Validator)
	})
	s.logf(t, "no peers, %d slots until the pod was named: %v", named-cutOff, unnoticed)
	assert.Less(t, unnoticed.done[Block], unnoticed.due[Block], "the chain lacks the block that the cluster reported")
}

// replace starts a pod, and stops the former one when it is ready.
func (d *outageTest) replace(former *poolPod, name string, beacon *beaconRelay) *poolPod {
	p := d.startWith(name, podOptions{beacon: beacon})
	d.awaitReady(p)
	former.preStop()()
	return p
}
