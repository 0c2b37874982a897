package validators

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestSlotAtAGivenTime(t *testing.T) {
	t.Parallel()
	c := Chain{GenesisTime: time.Unix(1000, 0), SecondsPerSlot: 12}
	for at, slot := range map[int64]int64{0: 0, 999: 0, 1000: 0, 1011: 0, 1012: 1, 1024: 2} {
		require.Equal(t, slot, c.slotAt(time.Unix(at, 0)), at)
	}
}

func TestWatermarkCoversSigningHistory(t *testing.T) {
	t.Parallel()
	c := Chain{SlotsPerEpoch: 32}
	epochs := func(source, target uint64) *fsmpb.SignedAttestation {
		return &fsmpb.SignedAttestation{Source: source, Target: target}
	}
	block := &fsmpb.SignedBlock{Slot: 100}
	for name, test := range map[string]struct {
		history *fsmpb.SigningHistory
		slot    int64
	}{
		"none":                     {nil, 0},
		"first epoch":              {&fsmpb.SigningHistory{Attestation: epochs(0, 0)}, 0},
		"attestation":              {&fsmpb.SigningHistory{Attestation: epochs(4, 5)}, 160},
		"source in the same epoch": {&fsmpb.SigningHistory{Attestation: epochs(5, 5)}, 192},
		"block":                    {&fsmpb.SigningHistory{Block: block}, 100},
		"block after attestation":  {&fsmpb.SigningHistory{Block: block, Attestation: epochs(1, 3)}, 100},
		"attestation after block":  {&fsmpb.SigningHistory{Block: block, Attestation: epochs(1, 4)}, 128},
	} {
		require.Equal(t, test.slot, c.signedUntil(test.history), name)
	}
}
