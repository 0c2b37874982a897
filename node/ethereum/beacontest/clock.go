package beacontest

import (
	"fmt"
	"strconv"
	"time"
)

// A node computes its slots and deadlines without the product's code, so that a fault there cannot
// hide a request that comes too early.

// constant returns a number of the node's configuration.
func (s *State) constant(name string) (value uint64, known bool) {
	value, err := strconv.ParseUint(fmt.Sprint(s.Spec[name]), 10, 64)
	return value, err == nil
}

// slotLength returns mainnet's length if the configuration has none.
func (s *State) slotLength() (length time.Duration, known bool) {
	if seconds, known := s.constant("SECONDS_PER_SLOT"); known && seconds > 0 {
		return time.Duration(seconds) * time.Second, true //nolint:gosec // small
	}
	if ms, known := s.constant("SLOT_DURATION_MS"); known && ms > 0 {
		return time.Duration(ms) * time.Millisecond, true //nolint:gosec // small
	}
	return 12 * time.Second, false
}

// slotAt knows the slot only from genesis on, and only if the test has set the time of genesis and
// the length of slots.
func (s *State) slotAt(t time.Time) (slot uint64, known bool) {
	length, known := s.slotLength()
	age := t.Sub(time.Unix(s.GenesisTime, 0))
	return uint64(max(0, age/length)), known && s.GenesisTime != 0 && age >= 0
}

func (s *State) runsGloas(slot uint64) bool {
	epoch, scheduled := s.constant("GLOAS_FORK_EPOCH")
	return scheduled && slot/s.SlotsPerEpoch >= epoch
}

func (s *State) attestationsDue(slot uint64) time.Time {
	const wholeSlot = 10_000
	name := "ATTESTATION_DUE_BPS"
	if s.runsGloas(slot) {
		name += "_GLOAS"
	}
	part, known := s.constant(name)
	if !known {
		part = wholeSlot / 3
	}
	length, _ := s.slotLength()
	start := time.Unix(s.GenesisTime, 0).Add(time.Duration(slot) * length) //nolint:gosec // near the present
	return start.Add(length * time.Duration(part) / wholeSlot)
}
