package devnet

import (
	"context"
	"fmt"
	"time"
)

// pollInterval is long, because the beacon node shares the machine.
const pollInterval = 250 * time.Millisecond

// FirstSlot is the first slot of an epoch.
func (d *Devnet) FirstSlot(epoch uint64) uint64 { return epoch * slotsPerEpoch[d.Preset] }

// EpochOf is the epoch of a slot.
func (d *Devnet) EpochOf(slot uint64) uint64 { return slot / slotsPerEpoch[d.Preset] }

// EpochTime is the length of an epoch.
func (d *Devnet) EpochTime() time.Duration { return d.TimeOf(d.FirstSlot(1)).Sub(d.genesis) }

// TimeOf is the start of a slot.
func (d *Devnet) TimeOf(slot uint64) time.Time {
	return d.genesis.Add(time.Duration(slot) * d.Slot) //nolint:gosec // small
}

// Now is the present slot; 0 before genesis.
func (d *Devnet) Now() uint64 { return uint64(max(0, time.Since(d.genesis)/d.Slot)) }

// AwaitSlot waits for the start of a slot.
func (d *Devnet) AwaitSlot(ctx context.Context, slot uint64) error {
	for time.Now().Before(d.TimeOf(slot)) {
		if err := d.pause(ctx, min(pollInterval, time.Until(d.TimeOf(slot)))); err != nil {
			return err
		}
	}
	return nil
}

// Await polls a condition for at most the given number of epochs.
func (d *Devnet) Await(ctx context.Context, what string, epochs uint64, done func() bool) error {
	for last := d.Now() + d.FirstSlot(epochs); !done(); {
		if d.Now() > last {
			return fmt.Errorf("waited %d epochs for %s: see the logs in %s; a busy machine needs a longer SLOT",
				epochs, what, d.Dir)
		}
		if err := d.pause(ctx, pollInterval); err != nil {
			return err
		}
	}
	return nil
}

func (d *Devnet) pause(ctx context.Context, duration time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(duration):
		return d.Broken()
	}
}
