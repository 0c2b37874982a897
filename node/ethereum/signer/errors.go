package signer

import (
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/fsm/signerreason"
)

// [Signer.Sign] returns these errors. In each case, nothing was signed.
var (
	// ErrUnknownKey means that the key does not exist, or that it belongs to another namespace or
	// pool than the caller.
	ErrUnknownKey = errors.New("unknown key")
	// ErrRefused means that the pod must not sign the message, so repeating the request is useless.
	// If the state machine refused, the error also wraps a [*fsm.Refusal].
	ErrRefused = errors.New("signature refused")
	// ErrUnavailable means that no decision was reached in time, that this node is sealed, or that
	// a restore keeps it from signing.
	ErrUnavailable = errors.New("signer unavailable")
)

// These refusal codes do not come from the state machine. A node decides them on its own, because
// they play no part in slashing protection.
const (
	WrongRecipient   = fsm.Code(signerreason.FeeRecipient)
	Unconfirmed      = fsm.Code(signerreason.Unconfirmed)
	SupersededFork   = fsm.Code(signerreason.ForkVersion)
	LateRequest      = fsm.Code(signerreason.LateRequest)
	Quarantined      = fsm.Code(signerreason.Quarantined)
	TooManyDecisions = fsm.Code(signerreason.TooManyDecisions)
	TooManyChanges   = fsm.Code(signerreason.TooManyChanges)
)

// refusedError converts a refusal to an error that wraps ErrRefused.
func refusedError(refusal *fsm.Refusal) error {
	return fmt.Errorf("%w: %w", ErrRefused, refusalError{refusal})
}

type refusalError struct{ *fsm.Refusal }

func (r refusalError) Error() string { return refusaltext.Of(r.Detail) }

func (r refusalError) Unwrap() error { return r.Refusal }
