package signer

import (
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/refusaltext"
)

// Errors of [Signer.Sign]. Nothing was signed.
var (
	// ErrUnknownKey means that the caller has nothing to do with the key, or that it does not exist.
	ErrUnknownKey = errors.New("unknown key")
	// ErrRefused means that the pod must not sign the message: a repeat is useless. It wraps an
	// [*fsm.Refusal] if the state machine decided.
	ErrRefused = errors.New("signature refused")
	// ErrUnavailable means that no decision was reached in time, or that this node is sealed or
	// waits for a restore.
	ErrUnavailable = errors.New("signer unavailable")
)

// refusal is an error for a decision of the state machine.
func refusal(no *fsm.Refusal) error {
	return fmt.Errorf("%w: %w", ErrRefused, refusalError{no})
}

type refusalError struct{ *fsm.Refusal }

func (r refusalError) Error() string { return refusaltext.Of(r.Detail) }

func (r refusalError) Unwrap() error { return r.Refusal }
