package checks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

func TestBurnedFeesOfAPoolWithoutARecipientRaiseTheItem(t *testing.T) {
	t.Parallel()
	for _, builder := range []string{"", "0xB0"} {
		f := factstest.New().Facts()
		f.Chain = &watcher.Summary{Mispaid: []watcher.Proposal{
			{Holder: duty.Holder{Pool: "default"}, Slot: 7, At: f.At, PaidTo: "0x00", PaidBy: builder},
		}}
		require.Contains(t, onlyItemOf(t, &mispaidBlocks, f).Text, "paid the zero address")
	}
}
