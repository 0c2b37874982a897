package servertest

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
)

func TestWatermarkHasTheJustifiedEpoch(t *testing.T) {
	t.Parallel()
	for failure, want := range map[error]*int64{nil: new(int64(7)), context.DeadlineExceeded: nil} {
		h := seeded(t, func(c *api.Config) {
			c.Validators.Chain = &validators.Chain{GenesisTime: time.Unix(0, 0), SecondsPerSlot: 12, SlotsPerEpoch: 32}
			c.Validators.JustifiedEpoch = func(context.Context, uint64) (uint64, error) { return 7, failure }
		})
		h.assignKeys("web-0", "uid-1", 1)
		a := read[wire.Allocation](t,
			h.post(wire.AllocationRequest{
				Namespace:          "default",
				Pod:                "web-0",
				PodUID:             "uid-1",
				Keys:               1,
				SlashingProtection: true,
			}, ""))
		require.Equal(t, want, a.SlashingProtection.SourceEpoch)
	}
}
