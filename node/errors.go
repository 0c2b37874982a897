package node

import "errors"

// These are the errors of proposals and reads. If the state machine refuses a command, the error wraps a *fsm.Refusal
// instead.
var (
	// ErrNotLeader means that this node has no leadership session. Nothing was changed.
	ErrNotLeader = errors.New("not the leader")
	// ErrUnknownOutcome means that the command may have been applied, or may still be applied later. Every command can be
	// repeated safely.
	ErrUnknownOutcome = errors.New("outcome unknown")
	// ErrTooLarge means that the command exceeds MaxCommandBytes. Nothing was changed.
	ErrTooLarge = errors.New("command too large")
	// ErrSealed means that this node has no usable key-encryption key.
	ErrSealed = errors.New("sealed")
)
