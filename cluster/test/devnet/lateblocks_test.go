//go:build devnet

package devnet

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/sleep"
)

// TestLateBlocksChangeNoVote delays the first block of some epochs, as is usual on mainnet. The
// cluster only watches, so it must not change any vote. Prysm gives its first attestation data of a
// slot to all its clients: after a request before the block, they all vote for a wrong target.
//
//nolint:paralleltest // the devnet's folder holds one chain at a time
func TestLateBlocksChangeNoVote(t *testing.T) {
	const (
		wanted   = 2
		attempts = 5
	)
	w := newDevnetTest(t)
	judged := 0
	for attempt := 0; attempt < attempts && judged < wanted; attempt++ {
		slot := w.FirstSlot(w.EpochOf(w.Now()+2) + 1)
		// The new leader's loops begin early in a slot, and those with a fixed period stay there.
		w.awaitSlot(t, slot-2)
		w.keysteward(t, "cluster", "transfer")
		root, inTime := w.delayBlock(t, slot)
		if !inTime {
			w.logf(t, "slot %d is not judged: its block came after attestations were due", slot)
			continue
		}
		judged++
		targets := w.targetsOf(t, slot)
		w.logf(t, "slot %d has the block %s, and votes for the targets %v", slot, root, targets)
		require.NotEmpty(t, targets, "no vote of slot %d was included", slot)
		for _, target := range targets {
			require.Equal(t, root, target, "the validators of slot %d voted for a wrong target", slot)
		}
	}
	require.Equal(t, wanted, judged, "too few blocks came in time: use an idle machine or a longer SLOT")
}

// delayBlock stops all validator clients for the first sixth of the slot. It returns the root of
// the slot's block, if the beacon node has that as its head before attestations are due.
func (w *devnetTest) delayBlock(t *testing.T, slot uint64) (root string, inTime bool) {
	t.Helper()
	signalAt := func(within time.Duration, signal syscall.Signal) {
		require.NoError(t, sleep.For(t.Context(), time.Until(w.TimeOf(slot).Add(within))))
		for _, name := range []string{"control", Outside} {
			require.NoError(t, w.Nodes.SignalProgram(name, signal))
		}
	}
	signalAt(-100*time.Millisecond, syscall.SIGSTOP)
	signalAt(w.Slot/6, syscall.SIGCONT)
	due := w.TimeOf(slot).Add(w.Slot / 3)
	for time.Now().Before(due) {
		head, err := Ask[struct {
			Root   string
			Header struct{ Message struct{ Slot Number } }
		}](t.Context(), w.Devnet, "/eth/v1/beacon/headers/head", "")
		require.NoError(t, err)
		if uint64(head.Header.Message.Slot) == slot {
			return head.Root, time.Now().Before(due)
		}
		require.NoError(t, sleep.For(t.Context(), 20*time.Millisecond))
	}
	return "", false
}

// targetsOf returns the target roots of a slot's attestations in the next two blocks.
func (w *devnetTest) targetsOf(t *testing.T, slot uint64) (roots []string) {
	t.Helper()
	w.awaitSlot(t, slot+3)
	for _, including := range []uint64{slot + 1, slot + 2} {
		attestations, err := Ask[[]struct {
			Data struct {
				Slot   Number
				Target struct{ Root string }
			}
		}](t.Context(), w.Devnet, fmt.Sprintf("/eth/v2/beacon/blocks/%d/attestations", including), "")
		if !errors.Is(err, errNotFound) {
			require.NoError(t, err)
		}
		for _, a := range attestations {
			if uint64(a.Data.Slot) == slot {
				roots = append(roots, a.Data.Target.Root)
			}
		}
	}
	return roots
}
