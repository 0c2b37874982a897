package beacon

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// slotClock converts times to the slots of a beacon node's chain.
type slotClock struct {
	genesis  time.Time
	slot     time.Duration
	perEpoch uint64
}

func (c *client) clock(ctx context.Context) (slotClock, error) {
	genesis, err := getData[struct {
		Time number `json:"genesis_time"`
	}](ctx, c, "/eth/v1/beacon/genesis")
	if err != nil {
		return slotClock{}, err
	}
	spec, err := getData[struct {
		Milliseconds number `json:"SLOT_DURATION_MS"`
		Seconds      number `json:"SECONDS_PER_SLOT"`
		PerEpoch     number `json:"SLOTS_PER_EPOCH"`
	}](ctx, c, "/eth/v1/config/spec")
	if err != nil {
		return slotClock{}, err
	}
	slot := time.Duration(cmp.Or(1000*spec.Seconds, spec.Milliseconds)) * time.Millisecond //nolint:gosec // checked below
	if slot <= 0 || spec.PerEpoch == 0 {
		return slotClock{}, fmt.Errorf("the specification of beacon node %s lacks the length of slots or epochs", c.url)
	}
	return slotClock{time.Unix(int64(genesis.Time), 0), slot, uint64(spec.PerEpoch)}, nil //nolint:gosec // seconds fit
}

func (k slotClock) slotAt(t time.Time) uint64 {
	return uint64(max(0, t.Sub(k.genesis)/k.slot))
}

func (k slotClock) epochAt(t time.Time) uint64 { return k.slotAt(t) / k.perEpoch }

func (k slotClock) timeOf(slot uint64) time.Time {
	return k.genesis.Add(time.Duration(slot) * k.slot) //nolint:gosec // near the present
}

func (k slotClock) startOf(epoch uint64) time.Time { return k.timeOf(epoch * k.perEpoch) }

// epoch returns the length of an epoch.
func (k slotClock) epoch() time.Duration { return k.startOf(1).Sub(k.genesis) }
