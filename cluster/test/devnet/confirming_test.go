//go:build devnet

package devnet

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestConfirmingAttestationsWithThreeRelays lets two of three relays confirm the attestations of a
// shared pool with two copies.
//
//nolint:paralleltest // the devnet's folder holds one chain at a time
func TestConfirmingAttestationsWithThreeRelays(t *testing.T) {
	relays := make([]*beaconRelay, 3)
	s, keys := newSharedPool(t, 2, behindRelays(t, relays, "--confirm-attestations", "2"))
	s.add(keys)
	d := &outageTest{sharedPool: s, beaconB: startBeaconRelay(t, s.BeaconAPI)}
	d.a = s.start("a")
	d.b = s.startWith("b", podOptions{beacon: d.beaconB})
	s.settle(d.a, d.b)
	begin := s.EpochOf(s.nextEpoch(1))
	s.from = s.FirstSlot(begin)

	s.awaitSlot(t, s.FirstSlot(begin+10))
	s.noneMissed("two of three")
	assert.Empty(t, d.refusedPods())

	s.alarms.Must("attestation-refused", "beacon-node-differs")
	s.alarms.May("pod-failed")
	d.awaitSlotEnd()
	relays[2].set(onOtherChain)
	d.beaconB.set(onOtherChain)
	d.awaitFailure(d.b, 4)
	d.awaitTimed("beacon-node-differs", 4, func() bool { return d.hasItem("beacon-node-differs") })
	s.logStatus(t)
	assert.Equal(t, []string{d.b.name}, d.refusedPods())
	relays[2].set(healthy)
	d.beaconB.set(healthy)
	d.awaitRecovery(d.b)
	d.awaitTimed("the end of beacon-node-differs", 2, func() bool { return !d.hasItem("beacon-node-differs") })
	s.noneMissed("one relay on another chain")
	assert.Zero(t, d.beaconB.otherChainVotes.Load())

	s.alarms.Must("attestation-unconfirmed")
	s.alarms.May("beacon-node", "duties-unknown")
	d.silence(relays, hanging, "all relays hang")
	d.silence(relays, down, "all relays are cut")
	s.assertDuties(t, begin, s.EpochOf(s.from))
	d.assertHeadVotes(begin, begin+9)
}

// refusedPods returns the pods that have asked for an attestation which was not confirmed.
func (d *outageTest) refusedPods() (pods []string) {
	overview, err := d.readOverview(d.Context(), d.T)
	require.NoError(d, err)
	for _, r := range overview.SigningRefusals {
		if r.Reason == "unconfirmed" {
			pods = append(pods, r.Pod)
		}
	}
	return pods
}

// silence breaks all relays of the cluster until it warns, and repairs them.
func (d *outageTest) silence(relays []*beaconRelay, state beaconState, name string) {
	for _, r := range relays {
		r.set(state)
	}
	d.awaitTimed("attestation-unconfirmed", 4, func() bool { return d.hasItem("attestation-unconfirmed") })
	for _, r := range relays {
		r.set(healthy)
	}
	d.awaitTimed("the end of attestation-unconfirmed", 2, func() bool { return !d.hasItem("attestation-unconfirmed") })
	d.noneMissed(name)
}

// assertHeadVotes compares the pool's share of rewarded head votes with that of the control group.
// It allows a few votes for chance.
func (d *outageTest) assertHeadVotes(first, last uint64) {
	const chance = 0.03
	validators := d.validators()
	var ours, control float64
	epochs := float64(last + 1 - first)
	for epoch := first; epoch <= last; epoch++ {
		rewards, err := Ask[struct {
			Total []struct {
				Index Number `json:"validator_index"`
				Head  int64  `json:",string"`
			} `json:"total_rewards"`
		}](d.Context(), d.Devnet, fmt.Sprint("/eth/v1/beacon/rewards/attestations/", epoch), "[]")
		require.NoError(d, err)
		for _, r := range rewards.Total {
			switch {
			case r.Head <= 0:
			case r.Index < ControlKeys:
				control++
			case slices.Contains(validators, uint64(r.Index)):
				ours++
			}
		}
	}
	d.logf(d.T, "head votes: ours %.0f of %.0f, control %.0f of %.0f",
		ours, epochs*OutsideKeys, control, epochs*ControlKeys)
	assert.GreaterOrEqual(d, ours/epochs/OutsideKeys, control/epochs/ControlKeys-chance)
}
