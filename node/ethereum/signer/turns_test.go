package signer

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// A pod with many waiting signatures does not delay the only one of another pod.
func TestPodsTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		turns := newTurns()
		turns.free = 1
		leave, err := turns.enter(t.Context(), "first", vote, 0)
		require.NoError(t, err)
		order := make(chan string, 100)
		for i := range 50 {
			go sign(t, turns, order, "flood", vote, i)
			synctest.Wait()
		}
		go sign(t, turns, order, "other", vote, 0)
		synctest.Wait()
		leave(0)
		synctest.Wait()
		require.Len(t, order, 51)
		var list []string
		for range 51 {
			list = append(list, <-order)
		}
		require.Less(t, slices.Index(list, "other 0"), 2, "%v", list)
		require.Equal(t, 1, turns.free)
		require.Empty(t, turns.queues[vote].pods)
	})
}

func sign(t *testing.T, turns *turns, order chan<- string, uid string, u urgency, i int) {
	t.Helper()
	leave, err := turns.enter(t.Context(), uid, u, 0)
	if err == nil {
		order <- fmt.Sprint(uid, " ", i)
		leave(0)
	}
}

func TestCanceledSignaturesLoseTheirTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		turns := newTurns()
		turns.free = 1
		leave, err := turns.enter(t.Context(), "a", vote, 0)
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		for range 3 {
			go func() {
				_, err := turns.enter(ctx, "b", vote, 0)
				done <- err
			}()
		}
		synctest.Wait()
		cancel()
		for range 3 {
			require.ErrorIs(t, <-done, context.Canceled)
		}
		leave(0)
		require.Equal(t, 1, turns.free)
		require.Empty(t, turns.queues[vote].pods)
	})
}

func TestUrgentSignaturesGoFirstUnlessTheyFlood(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		turns := newTurns()
		turns.free = 1
		leave, err := turns.enter(t.Context(), "first", vote, 0)
		require.NoError(t, err)
		order := make(chan string, 100)
		allowed := turnsPerSlot[proposal]
		wait := func(uid string, u urgency, i int) {
			go sign(t, turns, order, uid, u, i)
			synctest.Wait()
		}
		wait("a", later, 0)
		wait("a", vote, 1)
		wait("b", selection, 2)
		for i := range allowed + 2 {
			wait("flood", proposal, i)
		}
		wait("a", proposal, 3)
		leave(0)
		synctest.Wait()
		var list []string
		for len(order) > 0 {
			list = append(list, <-order)
		}
		require.Equal(t, []string{"flood 0", "a 3"}, list[:2])
		require.Equal(t, []string{"b 2", "a 1", "a 0", "flood 32", "flood 33"}, list[allowed+1:])
	})
}

func TestBulkWorkLeavesAProcessorAndPauses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		turns := newTurns()
		turns.free = 2
		turns.bulk = 1
		leave, err := turns.enter(t.Context(), "a", later, 0)
		require.NoError(t, err)
		order := make(chan string, 3)
		for i, u := range []urgency{later, selection, vote} {
			go sign(t, turns, order, "a", u, i)
			synctest.Wait()
		}
		require.Equal(t, "a 2", <-order)
		left := time.Now()
		leave(shortPause)
		require.Equal(t, []string{"a 1", "a 0"}, []string{<-order, <-order})
		require.Equal(t, shortPause, time.Since(left))
		synctest.Wait()
		require.Equal(t, []int{2, 1}, []int{turns.free, turns.bulk})
	})
}

func TestPausesDoNotAddUpToATimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const pods = 1000
		turns := newTurns()
		longest := make([]time.Duration, pods)
		turns.free = 2
		turns.bulk = 1
		var all sync.WaitGroup
		var answered atomic.Int64
		for pod := range pods {
			all.Go(func() {
				for answered.Load() < 3*pods {
					asked := time.Now()
					steady := answered.Load() < 2*pods
					if leave, err := turns.enter(t.Context(), strconv.Itoa(pod), later, 0); err == nil {
						answered.Add(1)
						leave(longPause)
					}
					if steady {
						longest[pod] = max(longest[pod], time.Since(asked))
					}
				}
			})
		}
		all.Wait()
		require.Less(t, slices.Max(longest), time.Second)
		<-time.After(longPause)
	})
}

func TestWhenBulkWorkPauses(t *testing.T) {
	t.Parallel()
	slot := time.Unix(1000, 0)
	p := &pauses{chain: Chain{GenesisTime: slot.Add(-time.Hour), SecondsPerSlot: 12}}
	check := func(at, ofSelection, ofLater time.Duration) {
		t.Helper()
		for u, want := range []time.Duration{proposal: 0, selection: ofSelection, vote: 0, later: ofLater} {
			require.Equal(t, want, p.after(urgency(u), slot.Add(at)), "urgency %d", u)
		}
	}
	check(0, 0, shortPause)
	p.note(proposal, slot)
	check(longPause/2, longPause/2, longPause/2)
	check(longPause, 0, shortPause)
	p.note(vote, slot.Add(4*time.Second))
	check(4*time.Second+longPause, 0, longPause)
	check(4*time.Second+5*longPause, 0, shortPause)

	// A pod that keeps asking does not hold up the others for the rest of the slot.
	for range proposalsPerSlot {
		p.note(proposal, slot.Add(7*time.Second))
	}
	p.note(proposal, slot.Add(8*time.Second))
	p.note(vote, slot.Add(8*time.Second))
	check(8*time.Second, 0, 0)
	p.note(proposal, slot.Add(12*time.Second))
	check(12*time.Second, longPause, longPause)
}

func TestWhenDutiesAreDue(t *testing.T) {
	t.Parallel()
	for second, want := range map[int64]bool{0: true, 4: true, 5: false, 11: false, 12: true} {
		require.Equal(t, want, Chain{GenesisTime: time.Unix(1000, 0), SecondsPerSlot: 12}.dutiesAreDue(time.Unix(1000+second, 0)), second)
	}
}

func TestUrgencyOfMessages(t *testing.T) {
	t.Parallel()
	for m, want := range map[message.Message]urgency{
		{Type: message.TypeBlockV2, Slot: 7}: proposal, {Type: message.TypeRandaoReveal}: proposal,
		{Type: message.TypeAggregationSlot, Slot: 7}: selection, {Type: message.TypeAggregationSlot, Slot: 8}: later,
		{Type: message.TypeAttestation, Slot: 8}: vote, {Type: message.TypeValidatorRegistration}: later,
	} {
		require.Equal(t, want, urgencyOf(&m, 7), m)
	}
}

func TestOnlyTheSameRegistrationIsRepeated(t *testing.T) {
	t.Parallel()
	var r registrations
	r.put(validator.PublicKey{1}, [32]byte{2}, validator.Signature{3})
	signature, again := r.get(validator.PublicKey{1}, [32]byte{2})
	require.True(t, again)
	require.Equal(t, validator.Signature{3}, signature)
	_, otherRoot := r.get(validator.PublicKey{1}, [32]byte{})
	_, otherKey := r.get(validator.PublicKey{}, [32]byte{2})
	require.False(t, otherRoot || otherKey)
}
