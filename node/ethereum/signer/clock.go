package signer

import (
	"context"
	"fmt"

	"github.com/keysteward/keysteward/node/internal/wallclock"
)

// ClockPath is the HTTP path at which members read each other's wall clocks.
const ClockPath = wallclock.Path

const clockTolerance = wallclock.Tolerance

// awaitClock blocks until slots can be computed from the clock.
func awaitClock(ctx context.Context, clock *wallclock.Clock) error {
	if err := clock.Await(ctx); err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return nil
}

// CheckClock returns an error while this node's wall clock differs from the median of the voters'
// clocks. Such a node can still sign, because slots are computed from the median. But it cannot
// tell whether a credential has expired, so it should not lead.
func (s *Signer) CheckClock() error { return s.clock.Check() }
