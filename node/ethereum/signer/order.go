package signer

import (
	"context"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/sleep"
)

// orderPath is where a member asks the leader whether a request for a block should wait.
const orderPath = "/peer/v1/signatures/order"

// orderTimeout limits the wait for the leader's answer, because signing the block in time matters
// more than that answer.
const orderTimeout = 200 * time.Millisecond

// awaitTwin delays a request for a block if the pod's last block was lost. The delay ends when a
// twin (another pod with the same key) has got the signature, or when the slot has no more time to
// spare. It cannot fail, and the request holds no place in any queue meanwhile.
func (s *Signer) awaitTwin(ctx context.Context, r *shares.Request) (waited bool) {
	spare := s.shares.TimeToSpare(r)
	if spare <= 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, spare)
	defer cancel()
	if s.isBlockSigned(r) || !s.letsTwinGoFirst(ctx, r) {
		return false
	}
	s.metrics.blockWaits.Inc()
	for !s.isBlockSigned(r) {
		if sleep.For(ctx, catchUpPause) != nil {
			break
		}
	}
	return true
}

func (s *Signer) isBlockSigned(r *shares.Request) bool {
	return s.node.View().SigningHistory(r.Key[:]).GetBlock().GetSlot() >= r.Slot
}

// letsTwinGoFirst asks the leader whether the request should wait for a twin. Without an answer in
// time, the request does not wait.
func (s *Signer) letsTwinGoFirst(ctx context.Context, r *shares.Request) bool {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	if !s.node.Leads() {
		var waits bool
		err := s.leader.ask(ctx, orderPath, r, &waits)
		return err == nil && waits
	}
	// The answer can need a lock that is held while the keys of a large pod are chosen.
	answered := make(chan bool, 1)
	go func() { answered <- s.shares.LetsTwinGoFirst(r) }()
	select {
	case waits := <-answered:
		return waits
	case <-ctx.Done():
		return false
	}
}

func (s *Signer) answerOrder(_ context.Context, r *shares.Request) (bool, error) {
	return s.shares.LetsTwinGoFirst(r), nil
}
