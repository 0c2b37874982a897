//go:build devnet

package devnet

import (
	"cmp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestForksCostNoDuty takes two copies that build different blocks on one beacon node across Gloas,
// and across Heze if HEZE is set.
//
//nolint:paralleltest // the devnet's folder holds one chain at a time
func TestForksCostNoDuty(t *testing.T) {
	s, keys := newPoolWithoutReleases(t, 2, func(o *Options) { o.Gloas = cmp.Or(o.Gloas, gloasEpoch) })
	s.add(keys)
	// The first block can have been prepared for the beacon node's default address.
	s.alarms.May("block-paid-elsewhere")
	s.settle(s.start("a"), s.start("b"))
	s.from = s.Now() + 1
	begin := s.from
	require.Less(t, begin, s.FirstSlot(s.Gloas), "the pods started too late for the fork: set GLOAS to a later epoch")

	last := max(s.Gloas, s.Heze)
	s.awaitSlot(t, s.FirstSlot(last))
	s.awaitProposals(3)
	s.noneMissed("across the forks")
	ours := s.validators()
	duties := s.assertDuties(t, s.EpochOf(begin), s.EpochOf(s.from))
	after := tally(duties, func(d Duty) bool { return s.EpochOf(d.Slot) >= last && slices.Contains(ours, d.Validator) })
	s.logf(t, "since the last fork: %v", after)
	assert.Positive(t, after.done[Payload])

	overview, err := s.readOverview(t.Context(), t)
	require.NoError(t, err)
	for _, p := range overview.ChainDuties.PaidElsewhere {
		assert.LessOrEqual(t, uint64(p.Slot), begin, "only the first blocks may pay the default address")
	}
	s.logStatus(t)
}
