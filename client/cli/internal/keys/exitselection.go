package keys

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

// lookUp asks the servers' beacon node about a validator.
func (r *exitRun) lookUp(pubkey string) (wire.ExitPreview, error) {
	key, err := validator.ParsePublicKey(pubkey)
	if err != nil {
		return wire.ExitPreview{}, fmt.Errorf("%w: %w", client.ErrAnswer, err)
	}
	ctx, cancel := r.Limit(r.cmd.Context())
	defer cancel()
	return r.client.PreviewExit(ctx, key)
}

// listed returns the validators of these keys. If exits are only signed, a key without one does not stop the others.
func (r *exitRun) listed(keys []string) (validators []wire.ExitPreview, _ error) {
	if r.pool != "" {
		all, err := r.poolKeys()
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			if _, found := slices.BinarySearchFunc(all, key, func(k wire.Key, key string) int { return strings.Compare(k.Pubkey, key) }); !found {
				return nil, fmt.Errorf("key %s is not in pool %s: nothing was signed", key, r.pool)
			}
		}
	}
	for _, key := range keys {
		v, err := r.lookUp(key)
		switch {
		case r.request.ValidatorIndex != nil && client.IsType(err, client.TypeNoBeaconNode):
			validators = append(validators, wire.ExitPreview{Pubkey: key, ValidatorIndex: r.validatorIndex})
		case err == nil:
			validators = append(validators, v)
		case !r.skips(err):
			return nil, err
		}
	}
	return validators, nil
}

func (r *exitRun) poolKeys() (keys []wire.Key, _ error) {
	ctx, cancel := r.Limit(r.cmd.Context())
	defer cancel()
	for key, err := range r.client.Pool(r.pool).Keys(ctx, "") {
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// ofPool returns the pool's validators that do not exit yet, lowest index first, and at most --count.
func (r *exitRun) ofPool() (validators []wire.ExitPreview, _ error) {
	keys, err := r.poolKeys()
	if err != nil {
		return nil, err
	}
	total := len(keys)
	keys = slices.DeleteFunc(keys, func(k wire.Key) bool {
		unpaid := k.State == wire.KeyStateGenerated || k.State == wire.KeyStateOffered || k.State == wire.KeyStateRetired
		return isExiting(k.ValidatorStatus) || unpaid && k.ValidatorIndex == nil || k.RetiredReason == "exported"
	})
	// The servers learn indexes late, so keys without one come first: any of them can be the oldest.
	slices.SortStableFunc(keys, func(a, b wire.Key) int { return cmp.Compare(knownIndex(a), knownIndex(b)) })
	ordered := 0
	for _, key := range keys {
		if r.count > 0 && ordered == r.count {
			break
		}
		v, err := r.lookUp(key.Pubkey)
		if client.IsType(err, client.TypeWrongState) || err == nil && isExiting(v.Status) {
			continue
		}
		if err != nil {
			return nil, err
		}
		validators = append(validators, v)
		if key.ValidatorIndex != nil {
			ordered++
		}
	}
	slices.SortFunc(validators, func(a, b wire.ExitPreview) int { return cmp.Compare(a.ValidatorIndex, b.ValidatorIndex) })
	if r.count > 0 && len(validators) >= r.count {
		return validators[:r.count], nil
	}
	if left := total - len(validators); left > 0 || r.count > 0 {
		r.meter.Say(fmt.Sprintf("pool %s has %s; left out: %s without a validator index, exported, or already exiting",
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

// isExiting takes a status of the Beacon API.
func isExiting(status string) bool {
	return status == "active_exiting" || status == "active_slashed" ||
		strings.HasPrefix(status, "exited") || strings.HasPrefix(status, "withdrawal")
}
