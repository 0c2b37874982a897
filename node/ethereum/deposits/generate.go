package deposits

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/keys"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

const (
	// generateChunk is the number of keys per command.
	generateChunk = 256
	// generatePerIteration limits how many keys the deposit controller derives in one iteration of
	// its loop. Deriving more would delay the deposits, which the same loop handles.
	generatePerIteration = 1024
)

// missingKeys returns how many keys to generate for requests and as spare keys.
func missingKeys(view *fsm.View) int { return view.Shortfall() + view.SpareShortfall() }

// setSpareKeys records in the replicated state how many spare keys this leader is configured to
// keep. It wants none while it would not buy them, so that they raise no alarm.
func (it *depositIteration) setSpareKeys(ctx context.Context) error {
	want := uint32(it.cfg.SpareKeys) //nolint:gosec // checked against fsm.MaxSpareKeys
	if it.cfg.Off || !it.cfg.Configured() || it.cfg.Izar.Applies() {
		want = 0
	}
	if it.session.View().DepositStatus().GetSpareKeys() == want {
		return nil
	}
	_, err := it.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.SetSpareKeys{Keys: want}))
	if err != nil {
		return fmt.Errorf("set the number of spare keys to %d: %w", want, err)
	}
	return nil
}

// generate derives the keys that are missing for requests and as spare keys. Each GenerateKeys
// command contains the index of its first key, so the state machine can reject a command that is
// based on an outdated state.
func (it *depositIteration) generate(ctx context.Context) error {
	if it.view.Secret(fsm.SecretSeed) == nil {
		it.addReason(seedMissing())
		return nil
	}
	if err := it.setSpareKeys(ctx); err != nil {
		return err
	}
	if missingKeys(it.session.View()) == 0 || it.cfg.Off || it.session.View().RestoreOpen() {
		return nil
	}
	if it.cfg.Configured() && !it.isSeedSearched(it.session.View(), nil) {
		// Wait until searchSeed has found the seed's existing deposits. It then calls generate.
		return nil
	}
	seed, err := it.seed(ctx)
	if err != nil {
		return it.addIfReason(err)
	}
	defer seed.Zero()
	for generated := 0; generated < generatePerIteration; {
		view := it.session.View()
		n := min(missingKeys(view), generateChunk)
		if n == 0 {
			return nil
		}
		first := view.Meta().GetNextIndex()
		pubkeys, err := publicKeys(ctx, seed, nextIndexes([]indexRange{{first, math.MaxUint64}}, first, n))
		if err != nil {
			return err
		}
		command := fsmpb.NewCommand(&fsmpb.GenerateKeys{FirstIndex: first, Pubkeys: pubkeys})
		if _, err := it.session.Propose(ctx, command); err != nil {
			return fmt.Errorf("add %d keys from index %d: %w", n, first, err)
		}
		generated += n
	}
	return nil
}

// seed decrypts the seed. The caller clears it.
func (it *depositIteration) seed(ctx context.Context) (*validator.Seed, error) {
	seed, err := it.seeds.Seed(ctx)
	switch {
	case errors.Is(err, keys.ErrNoSeed):
		return nil, seedMissing()
	case errors.Is(err, keys.ErrSealed):
		return nil, waiting.For(waiting.Sealed,
			"the leader is sealed and cannot decrypt the seed: see keysteward seal status")
	case err != nil:
		return nil, fmt.Errorf("decrypt the seed: %w", err)
	}
	return seed, nil
}

func seedMissing() *waiting.Reason {
	return waiting.For(waiting.SeedMissing, "the cluster has no seed: run keysteward init")
}

func publicKeys(ctx context.Context, seed *validator.Seed, indexes []uint64) ([][]byte, error) {
	pubkeys := make([][]byte, len(indexes))
	err := keys.OnAllCores(ctx, len(indexes), func(i int) error {
		key, err := seed.SigningKey(indexes[i])
		if err != nil {
			return fmt.Errorf("derive key %d: %w", indexes[i], err)
		}
		defer key.Zero()
		pubkey := key.PublicKey()
		pubkeys[i] = pubkey[:]
		return nil
	})
	return pubkeys, err
}
