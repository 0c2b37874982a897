// Package keystate holds the code for reading and writing the replicated state that the controllers
// in the packages beacon and watcher share.
package keystate

import (
	"context"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Session is the leadership session in which a controller runs.
type Session interface {
	// View returns the applied state.
	View() *fsm.View
	// Propose commits the command. The error wraps a *fsm.Refusal if the state machine rejected it.
	// Any other error means that the outcome is unknown or the session has ended.
	Propose(ctx context.Context, cmd *fsmpb.Command) (any, error)
}

// ErrCluster means that a proposal has failed.
var ErrCluster = beaconapi.NoFailover("cannot record the status of validators")

// MayChange reports whether the key has a validator whose status can still change, or is about to
// get one.
func MayChange(k *fsmpb.Key) bool {
	unpaid := k.GetState() == fsmpb.KeyState_KEY_STATE_GENERATED || k.GetState() == fsmpb.KeyState_KEY_STATE_OFFERED
	withdrawn := k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED && k.GetValidatorStatus() == "withdrawal_done"
	return !unpaid && !withdrawn
}

// Names returns the BLS public keys of the keys.
func Names(keys []*fsmpb.Key) []validator.PublicKey {
	list := make([]validator.PublicKey, len(keys))
	for i, k := range keys {
		list[i] = validator.PublicKey(k.GetPubkey())
	}
	return list
}

// Record returns what the replicated state keeps of a validator.
func Record(view *fsm.View, v beaconapi.Validator, pubkey []byte) *fsmpb.Validator {
	record := &fsmpb.Validator{
		Pubkey: pubkey, Status: v.Status, Index: uint64(*v.Index),
		EffectiveBalanceGwei: uint64(*v.Validator.EffectiveBalance),
	}
	if v.Izar != nil && v.Izar.Key != nil && view.Meta().GetFeatureLevel() >= fsm.ReturnLevel {
		record.IzarKey = &fsmpb.PQRequest{PublicKey: v.Izar.Key, VrfRoot: v.Izar.VRFRoot}
	}
	return record
}
