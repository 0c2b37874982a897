package signer

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestAccessChecksShareALaterRound(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		var sent atomic.Int64
		r := newAccessBatcher(func(_ context.Context, k *fsmpb.KeysOfPod) (got leaderResponse, _ error) {
			sent.Add(1)
			for i, pubkey := range k.GetPubkeys() {
				if pubkey[7]%2 == 1 {
					got.refuse(i, &fsm.Refusal{Code: fsm.NotHolder})
				}
			}
			<-time.After(askTimeout / 2)
			return got, nil
		})
		var asked sync.WaitGroup
		for i := range 1000 {
			asked.Go(func() { assert.Equal(t, i%2 == 1, r.ask(t.Context(), nil, keyNumber(i)) != nil) })
		}
		<-time.After(2 * collectFor)
		require.EqualValues(t, 1, sent.Load())
		require.NoError(t, r.ask(t.Context(), nil, keyNumber(0)))
		require.EqualValues(t, 2, sent.Load(), "the answer of the running round could be older than this question")
		asked.Wait()
	})
}
