package clienttest

import (
	"context"
	"sync"

	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Validator is what a [BeaconNode] knows of a key.
type Validator = beacon.Validator

// BeaconNode is a fake beacon node on which every key has an active validator with index 7.
type BeaconNode struct {
	// Change, if set, replaces the validator that is reported for a key. It returns nil to report
	// that the key has no validator.
	Change func(validator.PublicKey, *Validator) *Validator

	mu    sync.Mutex
	exits []beacon.Exit
}

// Submitted returns the submitted exits in the format of the Beacon API.
func (b *BeaconNode) Submitted() (exits []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, x := range b.exits {
		text, err := x.MarshalJSON()
		if err != nil {
			panic(err)
		}
		exits = append(exits, string(text))
	}
	return exits
}

// Validator implements [validators.BeaconNode]. Once any exit has been submitted, every validator
// is reported as exiting.
func (b *BeaconNode) Validator(_ context.Context, key validator.PublicKey) (*beacon.Validator, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	v := &beacon.Validator{
		Index:             7,
		Status:            "active_ongoing",
		BalanceGwei:       32_012_345_678,
		ExitEpoch:         beacon.NotScheduled,
		WithdrawableEpoch: beacon.NotScheduled,
	}
	if len(b.exits) > 0 {
		v.Status = "active_exiting"
		v.ExitEpoch = 1_000_000
		v.WithdrawableEpoch = 1_000_256
	}
	if b.Change != nil {
		v = b.Change(key, v)
	}
	return v, nil
}

// Validators implements [validators.BeaconNode].
func (b *BeaconNode) Validators(
	ctx context.Context, keys []validator.PublicKey,
) (map[validator.PublicKey]*beacon.Validator, error) {
	found := make(map[validator.PublicKey]*beacon.Validator)
	for _, key := range keys {
		v, err := b.Validator(ctx, key)
		if err != nil {
			return nil, err
		}
		if v != nil {
			found[key] = v
		}
	}
	return found, nil
}

// Rules implements [validators.BeaconNode].
func (b *BeaconNode) Rules(context.Context) (beacon.Rules, error) {
	return beacon.Rules{CapellaForkVersion: [4]byte{3}, MinActiveEpochs: 256, ExitDelay: 5, WithdrawalDelay: 256}, nil
}

// Submit implements [validators.BeaconNode].
func (b *BeaconNode) Submit(_ context.Context, x beacon.Exit) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.exits = append(b.exits, x)
	return nil
}
