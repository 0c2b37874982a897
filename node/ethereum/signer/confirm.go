package signer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

// decisionTime is the part of a request's time that is not spent waiting for beacon nodes. It is
// reserved for the leader's decision. After a failure, it lets the reason reach the caller before
// the caller gives up.
const decisionTime = 100 * time.Millisecond

// holdTime is how long a vote (an attestation) waits for beacon nodes if its caller will repeat the
// request. The early answer shows the caller that this node works. Otherwise the caller would
// switch to another node, which may have no beacon nodes. In signer-proxy, a vote can wait for
// another holdTime behind an earlier vote.
const holdTime = 200 * time.Millisecond

// confirm checks an attestation's source and target against the beacon nodes, and returns an error
// if it must not be signed. It must run before the leader is asked to approve the signature.
// Otherwise a refused attestation would enter the key's signing history, and could block the
// correct attestation of another pod that shares the key.
func (s *Signer) confirm(ctx context.Context, by Requester, a *message.Attestation, now time.Time) error {
	if s.confirmer == nil || a == nil {
		return nil
	}
	vote := confirm.Vote{
		Slot:   a.Slot,
		Source: confirm.Checkpoint{Epoch: a.Source, Root: a.SourceRoot},
		Target: confirm.Checkpoint{Epoch: a.Target, Root: a.TargetRoot},
	}
	ctx, cancel := s.limitWait(ctx, by)
	defer cancel()
	err := s.confirmer.Confirm(ctx, vote, now)
	if errors.Is(err, confirm.ErrUnconfirmed) {
		return fmt.Errorf("%w: %w", ErrRefused, unconfirmedError{err})
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return nil
}

// limitWait returns the context in which a vote waits for beacon nodes. The request's context must
// have a deadline.
func (s *Signer) limitWait(ctx context.Context, by Requester) (context.Context, context.CancelFunc) {
	deadline, _ := ctx.Deadline()
	switch {
	case by.RepeatsUntil.IsZero(), s.confirmer.Mode == confirm.Warn:
		// Only the request's deadline limits the wait. In the mode Warn, a vote is signed when its
		// wait ends.
	case time.Until(by.RepeatsUntil) > holdTime+2*decisionTime:
		return context.WithTimeoutCause(ctx, holdTime, confirm.ErrAskAgain)
	case by.RepeatsUntil.Before(deadline):
		deadline = by.RepeatsUntil
	}
	return context.WithDeadline(ctx, deadline.Add(-decisionTime))
}

// unconfirmedError adds the refusal code [Unconfirmed] to the confirmer's error.
type unconfirmedError struct{ error }

func (e unconfirmedError) Unwrap() []error {
	return []error{e.error, &fsm.Refusal{Code: Unconfirmed, Detail: e.Error()}}
}
