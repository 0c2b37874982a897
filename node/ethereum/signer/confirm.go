package signer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

// decisionTime is the part of a request's time that is not spent waiting for beacon nodes. It is left for the leader's decision,
// or for the reason of a failure to reach the caller before that gives up.
const decisionTime = 100 * time.Millisecond

// confirm checks an attestation's source and target against the beacon nodes, and returns an error if it must not be signed.
// It must run before the leader is asked to approve the signature. Otherwise a refused attestation would enter the key's
// signing history, and could block the correct attestation of another pod that shares the key.
func (s *Signer) confirm(ctx context.Context, a *message.Attestation, now time.Time) error {
	if s.confirmer == nil || a == nil {
		return nil
	}
	vote := beacon.Vote{
		Slot:   a.Slot,
		Source: beacon.Checkpoint{Epoch: a.Source, Root: a.SourceRoot},
		Target: beacon.Checkpoint{Epoch: a.Target, Root: a.TargetRoot},
	}
	if deadline, limited := ctx.Deadline(); limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-decisionTime))
		defer cancel()
	}
	err := s.confirmer.Confirm(ctx, vote, now)
	if errors.Is(err, beacon.ErrUnconfirmed) {
		return refusedError(&fsm.Refusal{Code: Unconfirmed, Detail: err.Error()})
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return nil
}
