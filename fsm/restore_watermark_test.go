package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// The cluster is lost in epoch 10. With the check of the chain, the restore is confirmed in epoch
// 12. Without it, the confirmation can come at the very end of epoch 10.
func TestWatermarkOfARestoreEndsWithinThreeEpochs(t *testing.T) {
	t.Parallel()
	for confirmedAt, quiet := range map[uint64]bool{12*32 + 2: true, 11*32 - 1: false} {
		t.Run(fmt.Sprint("confirmed in slot ", confirmedAt), func(t *testing.T) {
			t.Parallel()
			var key []byte
			r := restored(t, func(r *replica) { key = r.sharedKey() }, nil)
			r.settled(6)
			r.ok(&fsmpb.ConfirmRestore{Number: 1, Proof: proof(), WaitMs: DayMS, QuietEpoch: quiet})
			r.ok(poolPod("s", "p", ready))
			require.Equal(t, LowWatermark, r.propose("p", key, confirmedAt, 1))
			require.Equal(t, LowWatermark, r.propose("p", key, 13*32-1, 1))
			require.Empty(t, r.propose("p", key, 13*32, 1))
		})
	}
}
