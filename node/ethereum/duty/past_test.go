package duty

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

func (w *world) setRecipient(pool string, last byte) {
	w.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: pool, Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"default"}, External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 32e9,
		FeeRecipient: bytes.Repeat([]byte{last}, 20),
	}}))
}

func TestFormerFeeRecipientsCountWhileClientsSettle(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.setRecipient("first", 1)
	w.setRecipient("second", 3)
	w.move(0, "first")
	w.run(4)
	w.setRecipient("first", 2)
	changed, changedAt := w.slot, w.now()
	w.run(4)
	w.move(0, "second")
	moved := w.slot
	w.run(4)
	r := w.review(0)
	for slot, want := range map[uint64][]byte{
		changed - 2: {1}, changed + 1: {2, 1}, moved - 2: {2}, moved + 1: {3, 2}, w.slot: {3},
	} {
		accepted, isUncertain := r.FeeRecipients(w.View().Key(pubkey(0)), slot)
		require.False(t, isUncertain)
		require.Equal(t, want, firstBytes(accepted), "slot %d", slot)
	}
	require.Equal(t, map[string]time.Time{"first": changedAt.UTC()}, r.Past.RecipientChanges())
}

func firstBytes(addresses []beaconapi.Address) (distinct []byte) {
	for _, a := range addresses {
		if !bytes.Contains(distinct, a[:1]) {
			distinct = append(distinct, a[0])
		}
	}
	return distinct
}

func TestOlderViewChangesNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.setRecipient("first", 1)
	w.move(0, "first")
	older := w.View()
	w.run(1)
	w.setRecipient("first", 2)
	w.run(3)
	r := w.review(0)
	r.Past.Follow(older, w.now(), clock.Epoch)
	accepted, _ := r.FeeRecipients(w.View().Key(pubkey(0)), w.slot)
	require.Equal(t, []byte{2}, firstBytes(accepted))
}

func TestPauseExcusesItsSlotsAfterItHasEnded(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.start("a", "a", 1)
	w.run(5)
	w.dead["a"] = true
	w.run(1)
	w.pause(fsm.PodTarget(w.pods["a"]))
	paused := w.slot
	w.run(2)
	w.resume(fsm.PodTarget(w.pods["a"]))
	resumed := w.slot
	w.run(MaxBacklog - 3)
	why := func(slot uint64) string { return w.review(slot/slots).whyMissed(w.View().Key(pubkey(0)), slot) }
	for slot, want := range map[uint64]string{
		paused - 1: WhyNotSigned, paused: WhyPaused, resumed - 1: WhyPaused, resumed: WhyNotSigned,
	} {
		require.Equal(t, want, why(slot), "slot %d", slot)
	}

	w.run(20)
	w.setRecipient("any", 1)
	require.Equal(t, WhyNotSigned, why(paused), "an old pause is forgotten")
}

func TestLedgerTellsALostAttestationFromAnUnsignedOne(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	w.start("a", "a", 2)
	w.run(5)
	w.queued[1] = true
	w.run(1)
	epoch := uint64(w.epoch())
	w.queued[1] = false
	w.run(2)
	r := w.review(epoch)
	why := func(key int) string { return r.whyMissed(w.View().Key(pubkey(key)), epoch*slots+uint64(key)) }
	require.Equal(t, []string{WhyLate, WhyNotSigned}, []string{why(0), why(1)})

	w.ledger.setView(fsm.New().View())
	w.run(1)
	require.Equal(t, []string{"", ""}, []string{why(0), why(1)}, "a restore makes the ledger forget the keys")
}
