package signer

import (
	"context"
	"encoding/binary"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// Pods that differ in any part are checked one by one, even if two clusters use the same UID.
func TestBatchChecksEachPodSeparately(t *testing.T) {
	t.Parallel()
	list := newBatch()
	pods := []*fsmpb.Pod{
		{Namespace: "ns", Name: "a", Uid: "1"},
		{Namespace: "ns", Name: "b", Uid: "1"},
		{Namespace: "other", Name: "a", Uid: "1"},
		{Namespace: "ns", Name: "a", Uid: "2"},
	}
	request := &fsmpb.SigningRequest{Block: &fsmpb.SignedBlock{Slot: 1, SigningRoot: make([]byte, 32)}}
	for i, pod := range pods {
		list.add(&signingQuery{pod: pod, pubkey: keyNumber(i), request: request})
	}
	require.Len(t, list.requests, 1)
	require.Len(t, list.requests[0].GetSigners(), len(pods))
	for i, signer := range list.requests[0].GetSigners() {
		require.True(t, proto.Equal(pods[i], signer.GetPod()))
	}
}

func keyNumber(i int) (pubkey validator.PublicKey) {
	binary.BigEndian.PutUint64(pubkey[:], uint64(i))
	return pubkey
}

// Each key gets its own answer, whatever it shares a command with, and commands stay small.
func TestWaitingRequestsShareCommands(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		var mu sync.Mutex
		commands := 0
		keys := 0
		hold := make(chan struct{})
		b := newDecisionBatcher(func(
			_ context.Context, c *fsmpb.DecideSignatures,
		) (list fsm.SignatureDecisions, err error) {
			<-hold
			mu.Lock()
			defer mu.Unlock()
			commands++
			require.Less(t, proto.Size(c), maxBatchBytes+1000)
			for _, r := range c.GetRequests() {
				for _, s := range r.GetSigners() {
					for _, pubkey := range s.GetPubkeys() {
						keys++
						if binary.BigEndian.Uint64(pubkey)%3 == 0 {
							list = append(list, &fsm.Refusal{Code: fsm.Slashable, Detail: s.GetPod().GetUid()})
						} else {
							list = append(list, nil)
						}
					}
				}
			}
			return list, nil
		})
		ctx, cancel := context.WithCancel(t.Context())
		go b.run(ctx)
		const all = 3000
		var asked sync.WaitGroup
		for i := range all {
			asked.Go(func() {
				pod := &fsmpb.Pod{Namespace: "ns", Name: "p", Uid: string(rune('a' + i%7))}
				root := make([]byte, 32)
				root[0] = byte(i % 5)
				err := b.decide(ctx, pod, keyNumber(i), &fsmpb.SigningRequest{
					Block: &fsmpb.SignedBlock{Slot: 1, SigningRoot: root},
				})
				if i%3 != 0 {
					require.NoError(t, err)
					return
				}
				require.ErrorIs(t, err, ErrRefused)
				require.ErrorContains(t, err, pod.GetUid())
			})
		}
		synctest.Wait()
		close(hold)
		asked.Wait()
		cancel()
		require.Equal(t, all, keys)
		require.Less(t, commands, 10)
	})
}
