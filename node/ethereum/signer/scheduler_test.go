package signer

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// A pod with many waiting signatures does not delay the only one of another pod.
func TestPodsTakeTurns(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		turns := newScheduler()
		turns.freeProcessors = 1
		leave, err := turns.acquire(t.Context(), "first", voteUrgency, 0)
		require.NoError(t, err)
		order := make(chan string, 100)
		for i := range 50 {
			go sign(t, turns, order, "flood", voteUrgency, i)
			synctest.Wait()
		}
		go sign(t, turns, order, "other", voteUrgency, 0)
		synctest.Wait()
		leave()
		synctest.Wait()
		require.Len(t, order, 51)
		var list []string
		for range 51 {
			list = append(list, <-order)
		}
		require.Less(t, slices.Index(list, "other 0"), 2, "%v", list)
		require.Equal(t, 1, turns.freeProcessors)
		require.Empty(t, turns.queues[voteUrgency].pods)
	})
}

func sign(t *testing.T, turns *scheduler, order chan<- string, uid string, u urgency, i int) {
	t.Helper()
	leave, err := turns.acquire(t.Context(), uid, u, 0)
	if err == nil {
		order <- fmt.Sprint(uid, " ", i)
		leave()
	}
}

func TestCanceledSignaturesLoseTheirTurn(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		turns := newScheduler()
		turns.freeProcessors = 1
		leave, err := turns.acquire(t.Context(), "a", voteUrgency, 0)
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		for range 3 {
			go func() {
				_, err := turns.acquire(ctx, "b", voteUrgency, 0)
				done <- err
			}()
		}
		synctest.Wait()
		cancel()
		for range 3 {
			require.ErrorIs(t, <-done, context.Canceled)
		}
		leave()
		require.Equal(t, 1, turns.freeProcessors)
		require.Empty(t, turns.queues[voteUrgency].pods)
	})
}

func TestUrgentSignaturesGoFirstUnlessTheyFlood(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		turns := newScheduler()
		turns.freeProcessors = 1
		leave, err := turns.acquire(t.Context(), "first", voteUrgency, 0)
		require.NoError(t, err)
		order := make(chan string, 100)
		allowed := turnsPerSlot[proposalUrgency]
		wait := func(uid string, u urgency, i int) {
			go sign(t, turns, order, uid, u, i)
			synctest.Wait()
		}
		wait("a", lowestUrgency, 0)
		wait("a", voteUrgency, 1)
		wait("b", selectionUrgency, 2)
		for i := range allowed + 2 {
			wait("flood", proposalUrgency, i)
		}
		wait("a", proposalUrgency, 3)
		leave()
		synctest.Wait()
		var list []string
		for len(order) > 0 {
			list = append(list, <-order)
		}
		require.Equal(t, []string{"flood 0", "a 3"}, list[:2])
		require.Equal(t, []string{"b 2", "a 1", "a 0", "flood 32", "flood 33"}, list[allowed+1:])
	})
}

func TestBulkWorkLeavesAProcessor(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		turns := newScheduler()
		turns.freeProcessors = 2
		turns.freeBulkSlots = 1
		leave, err := turns.acquire(t.Context(), "a", lowestUrgency, 0)
		require.NoError(t, err)
		order := make(chan string, 3)
		for i, u := range []urgency{lowestUrgency, selectionUrgency, voteUrgency} {
			go sign(t, turns, order, "a", u, i)
			synctest.Wait()
		}
		require.Equal(t, "a 2", <-order)
		leave()
		require.Equal(t, []string{"a 1", "a 0"}, []string{<-order, <-order})
		synctest.Wait()
		require.Equal(t, []int{2, 1}, []int{turns.freeProcessors, turns.freeBulkSlots})
	})
}

// waitFor returns how long a request waits for its turn.
func waitFor(t *testing.T, turns *scheduler, u urgency, slot uint64) time.Duration {
	t.Helper()
	began := time.Now()
	leave, err := turns.acquire(t.Context(), "a", u, slot)
	require.NoError(t, err)
	leave()
	return time.Since(began)
}

func TestDutiesHoldBackOnlyTheLowestUrgency(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		turns := newScheduler()
		turns.freeProcessors = 1
		for _, lasts := range []time.Duration{10 * time.Millisecond, 30 * time.Millisecond} {
			turns.beginUrgent(7)
			time.AfterFunc(lasts, turns.endUrgent)
		}
		for _, u := range []urgency{proposalUrgency, selectionUrgency, voteUrgency} {
			require.Zero(t, waitFor(t, turns, u, 7), u)
		}
		require.Equal(t, 30*time.Millisecond, waitFor(t, turns, lowestUrgency, 7))
	})
}

func TestDutiesCannotStarveTheLowestUrgency(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		turns := newScheduler()
		for slot := range uint64(3) {
			var held time.Duration
			for range 10 {
				turns.beginUrgent(slot)
				ended := make(chan struct{})
				time.AfterFunc(400*time.Millisecond, func() {
					turns.endUrgent()
					close(ended)
				})
				held += waitFor(t, turns, lowestUrgency, slot)
				<-ended
			}
			require.Equal(t, holdPerSlot, held, "slot %d", slot)
		}
		turns.beginUrgent(3) // This duty hangs.
		require.Equal(t, holdPerSlot, waitFor(t, turns, lowestUrgency, 3))
		require.Zero(t, waitFor(t, turns, lowestUrgency, 4))
	})
}

func TestUrgencyOfMessages(t *testing.T) {
	t.Parallel()
	for m, want := range map[message.Message]urgency{
		{Type: message.TypeBlockV2, Slot: 7}:         proposalUrgency,
		{Type: message.TypeRandaoReveal}:             proposalUrgency,
		{Type: message.TypeAggregationSlot, Slot: 7}: selectionUrgency,
		{Type: message.TypeAggregationSlot, Slot: 8}: lowestUrgency,
		{Type: message.TypeAttestation, Slot: 8}:     voteUrgency,
		{Type: message.TypeValidatorRegistration}:    lowestUrgency,
	} {
		require.Equal(t, want, urgencyOf(&m, 7), m)
	}
}
