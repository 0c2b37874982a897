package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestBarrierDelaysOnlyNewSecrets(t *testing.T) {
	t.Parallel()
	interrupted := &fsmpb.ExportKeys{ExportId: "e", Pubkeys: pubkeys(0, 1)}
	r := restored(t, func(r *replica) { r.stock(2) }, func(r *replica) { r.ok(interrupted) })
	ask := func(p Purpose) *Refusal { return r.View().RefuseUse(pubkey(1), Use{Purpose: p, AnyPod: true}) }
	for _, p := range []Purpose{ForMessage, ForDuty, ForKeystore, ForExport} {
		require.ErrorIs(t, ask(p), Refused(RestoreUnconfirmed))
	}
	r.settled(7)
	r.confirmRestored(100)
	require.Nil(t, ask(ForDuty))
	require.ErrorIs(t, ask(ForKeystore), Refused(RanElsewhere))
	require.ErrorIs(t, ask(ForExport), Refused(KeyInUse))
	require.EqualValues(t, 100, r.View().WaitEndsAt(r.View().Key(pubkey(1))))
	r.ok(interrupted)
	r.refused(KeyInUse, &fsmpb.ExportKeys{ExportId: "other", Pubkeys: pubkeys(0, 1), Again: true})

	r.ok(&fsmpb.Tick{ElapsedMs: 100})
	r.pauseFor(KeyTarget(pubkey(1)))
	require.ErrorIs(t, ask(ForKeystore), Refused(Paused))
	require.Nil(t, ask(ForExport), "an admin may export a paused key")
}

// The loss is in epoch 10. The check ends in epoch 12, and a confirmation without it can come at the very end of epoch 10.
func TestSharedPoolSignsWithinThreeEpochsOfARestore(t *testing.T) {
	t.Parallel()
	for confirmedAt, quiet := range map[uint64]bool{12*32 + 2: true, 11*32 - 1: false} {
		var key []byte
		r := restored(t, func(r *replica) { key = r.sharedKey() }, nil)
		r.settled(6)
		r.ok(&fsmpb.ConfirmRestore{Number: 1, Proof: proof(), WaitMs: DayMS, QuietEpoch: quiet})
		r.ok(poolPod("s", "p", ready))
		require.Equal(t, LowWatermark, r.propose("p", key, confirmedAt, 1))
		require.Equal(t, LowWatermark, r.propose("p", key, 13*32-1, 1))
		require.Empty(t, r.propose("p", key, 13*32, 1))
	}
}
