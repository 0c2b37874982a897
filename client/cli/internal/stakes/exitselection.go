package stakes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

// lookUp asks the servers what their beacon node knows about these validators. The caller passes at
// most [client.MaxExitBatch] keys.
func (r *exitRun) lookUp(pubkeys []string) (wire.ExitPreviews, error) {
	return r.client.PreviewExits(r.cmd.Context(), wire.ExitBatch{Pubkeys: pubkeys})
}

// optionalPreviewTime limits the lookup of a validator whose index the user has given.
const optionalPreviewTime = 5 * time.Second

// lookUpIfPossible is like lookUp, but returns a validator without a status if the user has given
// its index and no beacon node answers. If the servers themselves fail, so does the next request.
func (r *exitRun) lookUpIfPossible(pubkeys []string) (wire.ExitPreviews, error) {
	if r.request.ValidatorIndex == nil {
		return r.lookUp(pubkeys)
	}
	ctx, cancel := context.WithTimeout(r.cmd.Context(), optionalPreviewTime)
	defer cancel()
	found, err := r.client.PreviewExits(ctx, wire.ExitBatch{Pubkeys: pubkeys})
	unanswered := errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrOutcomeUnknown)
	if unanswered || client.IsType(err, client.TypeNoBeaconNode) {
		unknown := wire.ExitPreview{Pubkey: pubkeys[0], ValidatorIndex: r.validatorIndex}
		return wire.ExitPreviews{Validators: []wire.ExitPreview{unknown}}, nil
	}
	return found, err
}

// lookUpNamed looks up the validators of the keys that the user named. With --print or --out, a key
// without a validator is skipped. If the exits are to be submitted, such a key is an error.
func (r *exitRun) lookUpNamed(keys []string) (validators []wire.ExitPreview, _ error) {
	if r.pool != "" {
		all, err := r.poolKeys()
		if err != nil {
			return nil, err
		}
		byPubkey := func(k wire.Key, key string) int { return strings.Compare(k.Pubkey, key) }
		for _, key := range keys {
			if _, found := slices.BinarySearchFunc(all, key, byPubkey); !found {
				return nil, fmt.Errorf("key %s is not in pool %s: nothing was signed", key, r.pool)
			}
		}
	}
	for batch := range slices.Chunk(keys, client.MaxExitBatch) {
		found, err := r.lookUpIfPossible(batch)
		if err != nil {
			return nil, err
		}
		missing := missingValidators(found)
		if len(missing) > 0 && !r.signsOnly() {
			return nil, missing[0]
		}
		r.skipped = append(r.skipped, missing...)
		validators = append(validators, found.Validators...)
	}
	return validators, nil
}

func missingValidators(found wire.ExitPreviews) (missing []error) {
	for _, key := range found.UnknownKeys {
		missing = append(missing, fmt.Errorf("key %s does not exist", key))
	}
	for _, key := range found.KeysWithoutValidator {
		missing = append(missing, fmt.Errorf("the beacon chain has no validator with key %s", key))
	}
	return missing
}

func (r *exitRun) poolKeys() (keys []wire.Key, _ error) {
	ctx := r.cmd.Context()
	for key, err := range r.client.Pool(r.pool).Keys(ctx, "") {
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// staysWhenPoolExits reports whether "keys exit --pool" leaves a key out.
func staysWhenPoolExits(k wire.Key) bool {
	unpaid := k.State == wire.KeyStateGenerated || k.State == wire.KeyStateOffered || k.State == wire.KeyStateRetired
	noValidator := unpaid && k.ValidatorIndex == nil
	runsElsewhere := k.RetiredReason == "exported" || mayBeAnotherTeams(k)
	return isExiting(k.ValidatorStatus) || noValidator || runsElsewhere
}

// mayBeAnotherTeams reports whether a key was adopted (derived from the seed, with a deposit that
// the cluster found on the chain) and then retired by an operator. Teams that share a mnemonic
// adopt and retire each other's keys. But the key can also be the operator's own, retired because
// it has leaked.
func mayBeAnotherTeams(k wire.Key) bool { return k.RetiredReason == "operator" && kit.IsAdopted(k) }

// warnOfRetired names each validator that is left out because it may be another team's. If it is
// the operator's own, it keeps losing stake after the rest of the pool has exited. A validator
// whose status the servers do not know yet counts as active.
func (r *exitRun) warnOfRetired(keys []wire.Key) {
	// The suggested command repeats --print or --out. Without them it would submit an exit that the
	// user only wanted signed.
	flags := ""
	switch {
	case r.print:
		flags = " --print"
	case r.passwordFile != "":
		flags = " --out FOLDER --password-file FILE"
	case r.out != "":
		flags = " --out FOLDER"
	}
	for _, k := range keys {
		if !mayBeAnotherTeams(k) || isExiting(k.ValidatorStatus) {
			continue
		}
		name := "a validator"
		if k.ValidatorIndex != nil {
			name = fmt.Sprintf("validator %d", *k.ValidatorIndex)
		}
		kit.Warn(r.cmd, fmt.Sprintf("%s is left out: its key was adopted and then retired, so another team may be "+
			"running it. If the validator is yours, exit it explicitly: keysteward keys exit %s%s",
			name, k.Pubkey, flags))
	}
}

// lookUpPool returns the pool's validators that are not exiting yet, lowest index first. It returns
// at most --count of them.
func (r *exitRun) lookUpPool() (validators []wire.ExitPreview, _ error) {
	keys, err := r.poolKeys()
	if err != nil {
		return nil, err
	}
	total := len(keys)
	r.warnOfRetired(keys)
	keys = slices.DeleteFunc(keys, staysWhenPoolExits)
	// The servers learn validator indexes with a delay. Keys without a known index are sorted to
	// the front, because any of them could turn out to have the lowest index.
	slices.SortStableFunc(keys, func(a, b wire.Key) int { return cmp.Compare(knownIndex(a), knownIndex(b)) })
	indexed := make(map[string]bool)
	pubkeys := make([]string, len(keys))
	for i, key := range keys {
		pubkeys[i] = key.Pubkey
		indexed[key.Pubkey] = key.ValidatorIndex != nil
	}
	withKnownIndex := 0
	for batch := range slices.Chunk(pubkeys, client.MaxExitBatch) {
		if r.count > 0 && withKnownIndex >= r.count {
			break
		}
		found, err := r.lookUp(batch)
		if err != nil {
			return nil, err
		}
		for _, v := range found.Validators {
			if isExiting(v.Status) {
				continue
			}
			validators = append(validators, v)
			if indexed[v.Pubkey] {
				withKnownIndex++
			}
		}
	}
	slices.SortFunc(validators, func(a, b wire.ExitPreview) int {
		return cmp.Compare(a.ValidatorIndex, b.ValidatorIndex)
	})
	if r.count > 0 && len(validators) >= r.count {
		return validators[:r.count], nil
	}
	if left := total - len(validators); left > 0 || r.count > 0 {
		r.meter.Say(fmt.Sprintf(
			"pool %s has %s; left out: %s (no validator index, exported, retired after adoption, or already exiting)",
			r.pool, format.Plural(len(validators), "validator"), format.Plural(left, "key")))
	}
	return validators, nil
}

func knownIndex(key wire.Key) int64 {
	if key.ValidatorIndex == nil {
		return -1
	}
	return *key.ValidatorIndex
}

// isExiting reports whether a validator status of the Beacon API means that the exit has begun or
// is complete.
func isExiting(status string) bool {
	return status == "active_exiting" || status == "active_slashed" ||
		strings.HasPrefix(status, "exited") || strings.HasPrefix(status, "withdrawal")
}
