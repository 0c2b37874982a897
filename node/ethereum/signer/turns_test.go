package signer

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// A pod with many waiting signatures does not delay the only one of another pod.
func TestPodsTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		turns := newTurns()
		turns.free = 1
		leave, err := turns.enter(t.Context(), "first")
		require.NoError(t, err)
		order := make(chan string, 100)
		for i := range 50 {
			go sign(t, turns, order, "flood", i)
			synctest.Wait()
		}
		go sign(t, turns, order, "other", 0)
		synctest.Wait()
		leave()
		synctest.Wait()
		require.Len(t, order, 51)
		var list []string
		for range 51 {
			list = append(list, <-order)
		}
		require.Less(t, slices.Index(list, "other 0"), 2, "%v", list)
		require.Equal(t, 1, turns.free)
		require.Empty(t, turns.pods)
	})
}

func sign(t *testing.T, turns *turns, order chan<- string, uid string, i int) {
	t.Helper()
	leave, err := turns.enter(t.Context(), uid)
	if err == nil {
		order <- fmt.Sprint(uid, " ", i)
		leave()
	}
}

func TestCanceledSignaturesLoseTheirTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		turns := newTurns()
		turns.free = 1
		leave, err := turns.enter(t.Context(), "a")
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		for range 3 {
			go func() {
				_, err := turns.enter(ctx, "b")
				done <- err
			}()
		}
		synctest.Wait()
		cancel()
		for range 3 {
			require.ErrorIs(t, <-done, context.Canceled)
		}
		leave()
		require.Equal(t, 1, turns.free)
		require.Empty(t, turns.pods)
	})
}
