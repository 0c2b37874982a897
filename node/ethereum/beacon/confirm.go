package beacon

import (
	"time"

	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/confirm"
)

type (
	// Confirmer decides whether enough beacon nodes see the source and target of a vote.
	Confirmer = confirm.Confirmer
	// Confirmation says how many beacon nodes must confirm a vote.
	Confirmation = confirm.Confirmation
	// Mode says what happens to a vote that too few beacon nodes confirm.
	Mode = confirm.Mode
	// Vote is the slot, source and target of an attestation.
	Vote = confirm.Vote
	// Checkpoint is the source or the target of a vote.
	Checkpoint = confirm.Checkpoint
	// ConfirmReport is the state of a [Confirmer].
	ConfirmReport = confirm.Report
	// View is what a beacon node last said about the chain.
	View = confirm.View
	// Doubt summarizes the attestations that were signed without confirmation.
	Doubt = confirm.Doubt
	// ForkVersions knows which fork versions a later fork has superseded.
	ForkVersions = confirm.ForkVersions
)

// These are the values of [Mode].
const (
	Warn    = confirm.Warn
	Enforce = confirm.Enforce
	Strict  = confirm.Strict
)

// These are the states of a beacon node in a [View].
const (
	ViewAgrees   = confirm.ViewAgrees
	ViewDiffers  = confirm.ViewDiffers
	ViewSyncing  = confirm.ViewSyncing
	ViewSilent   = confirm.ViewSilent
	ViewNotAsked = confirm.ViewNotAsked
)

// These errors mean that a message must not be signed. Repeating the request at this node is useful
// only after ErrUndecided.
var (
	ErrUnconfirmed = confirm.ErrUnconfirmed
	ErrUnopposed   = confirm.ErrUnopposed
	ErrUndecided   = confirm.ErrUndecided
	ErrAskAgain    = confirm.ErrAskAgain
	ErrSuperseded  = confirm.ErrSuperseded
)

// NewConfirmer calls [confirm.NewConfirmer].
func NewConfirmer(
	cfg Config, settings Confirmation, genesis time.Time, slot time.Duration, slotsPerEpoch uint64,
) (*Confirmer, error) {
	return confirm.NewConfirmer(cfg, settings, genesis, slot, slotsPerEpoch)
}

// NewForkVersions calls [confirm.NewForkVersions].
func NewForkVersions(cfg Config, genesis time.Time, slot time.Duration, slotsPerEpoch uint64) (*ForkVersions, error) {
	return confirm.NewForkVersions(cfg, genesis, slot, slotsPerEpoch)
}
