package pqchain

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// headValidator is a validator of the head state. A validator that it lacks is in no finalized
// state either, and an index never changes.
type headValidator struct {
	exists    bool
	index     uint64
	isPending bool
	asTarget  *fsmpb.PQTarget
}

func parseValidator(v beaconapi.Validator) (headValidator, error) {
	const (
		addressPrefix, compoundingPrefix = 1, 2
		addressStart                     = 12
	)
	var credentials beaconapi.Bytes32
	if err := credentials.UnmarshalText([]byte(v.Validator.WithdrawalCredentials)); err != nil {
		return headValidator{}, err
	}
	target := &fsmpb.PQTarget{
		Ended:                *v.Validator.Slashed || *v.Validator.ExitEpoch != beaconapi.FarFuture,
		EffectiveBalanceGwei: uint64(*v.Validator.EffectiveBalance),
		Compounding:          credentials[0] == compoundingPrefix,
	}
	if credentials[0] == addressPrefix || credentials[0] == compoundingPrefix {
		target.Owner = credentials[addressStart:]
	}
	return headValidator{
		exists: true, index: uint64(*v.Index), isPending: strings.HasPrefix(v.Status, "pending_"), asTarget: target,
	}, nil
}

// readValidators takes public keys or indexes.
func readValidators(
	ctx context.Context, c *beaconapi.Client, ids []string,
) (map[validator.PublicKey]headValidator, error) {
	found := make(map[validator.PublicKey]headValidator)
	for batch := range slices.Chunk(ids, c.Config.Batch) {
		answer, err := c.Validators(ctx, beaconapi.StateHead, batch)
		if err != nil {
			return nil, err
		}
		if answer.Data == nil {
			return nil, fmt.Errorf("validators of beacon node %s: %w", c.Origin, beaconapi.ErrNoData)
		}
		if err := beaconapi.CheckVerified(answer.Optimistic); err != nil {
			return nil, err
		}
		for _, raw := range answer.Data {
			pubkey, v, err := beaconapi.ParseValidator(raw)
			if err == nil {
				found[pubkey], err = parseValidator(v)
			}
			if err != nil {
				return nil, fmt.Errorf("validators of beacon node %s: %w", c.Origin, err)
			}
		}
	}
	return found, nil
}

// lookUp adds the validators to r.seen, unless they are there.
func (r *reader) lookUp(ctx context.Context, pubkeys []validator.PublicKey) error {
	var ids []string
	for _, pubkey := range pubkeys {
		if _, isSeen := r.seen[pubkey]; !isSeen {
			ids = append(ids, pubkey.String())
		}
	}
	// From Izar on, a beacon node finds no validator by its BLS public key.
	if len(ids) == 0 || r.nodes == nil || r.finality.izarHasBegun {
		return nil
	}
	slices.Sort(ids)
	found, err := beaconapi.AskSynced(ctx, r.nodes,
		func(c *beaconapi.Client, _ uint64) (map[validator.PublicKey]headValidator, error) {
			return readValidators(ctx, c, slices.Compact(slices.Clone(ids)))
		})
	if err != nil {
		return err
	}
	for _, pubkey := range pubkeys {
		if v, exists := found[pubkey]; exists {
			r.seen[pubkey] = v
		} else if _, isSeen := r.seen[pubkey]; !isSeen {
			r.seen[pubkey] = headValidator{asTarget: &fsmpb.PQTarget{Ended: true}}
		}
	}
	return nil
}

// learnNames adds the validators with these indexes to r.names.
func (r *reader) learnNames(ctx context.Context, c *beaconapi.Client, indexes []uint64) error {
	indexes = slices.Compact(slices.Sorted(slices.Values(indexes)))
	var ids []string
	for _, index := range indexes {
		if _, isKnown := r.names[index]; !isKnown {
			ids = append(ids, strconv.FormatUint(index, 10))
		}
	}
	found, err := readValidators(ctx, c, ids)
	if err != nil {
		return err
	}
	for pubkey, v := range found {
		r.names[v.index] = pubkey
	}
	for _, index := range indexes {
		if _, isKnown := r.names[index]; !isKnown {
			return fmt.Errorf("beacon node %s lacks validator %d, which the finalized state names", c.Origin, index)
		}
	}
	return nil
}

// indexOf returns the index of a validator, if that is known.
func (r *reader) indexOf(view *fsm.View, pubkey validator.PublicKey) (index uint64, isKnown bool) {
	if v := r.seen[pubkey]; v.exists {
		return v.index, true
	}
	k := view.Key(pubkey[:])
	return k.GetValidatorIndex(), k.GetValidatorStatus() != ""
}

// knownIndexes returns the validators whose registrations matter to the cluster.
func (r *reader) knownIndexes() map[uint64]bool {
	indexes := make(map[uint64]bool)
	for k := range r.session.View().Keys(nil) {
		if k.GetValidatorStatus() != "" {
			indexes[k.GetValidatorIndex()] = true
		}
	}
	for _, v := range r.seen {
		if v.exists {
			indexes[v.index] = true
		}
	}
	return indexes
}

// usersOf includes the requests that the chain has ignored, because their proofs have used a leaf.
func (r *reader) usersOf(
	ctx context.Context, wanted map[leanxmss.Parameter]bool,
) (map[leanxmss.Parameter][][]byte, error) {
	users := make(map[leanxmss.Parameter][][]byte)
	// Anybody can register a key with the first half of one that the cluster's validator has sent.
	// With another root it is another key, and must not cost that validator its own.
	own := make(map[leanxmss.Parameter][]leanxmss.PublicKey)
	view := r.session.View()
	for row := range view.PQValidators() {
		sent := fsm.PQRequestOnChain(row).GetPublicKey()
		stored := view.PQKey(sent)
		isOfOther := stored != nil && !bytes.Equal(stored.GetPubkey(), row.GetPubkey())
		if len(sent) > 0 && view.Key(row.GetPubkey()) != nil && !isOfOther {
			key := leanxmss.PublicKey(sent)
			own[key.Parameter()] = append(own[key.Parameter()], key)
		}
	}
	add := func(key leanxmss.PublicKey, pubkey validator.PublicKey) {
		parameter := key.Parameter()
		if own[parameter] != nil && !slices.Contains(own[parameter], key) {
			return
		}
		isSame := func(other []byte) bool { return bytes.Equal(other, pubkey[:]) }
		if !slices.ContainsFunc(users[parameter], isSame) {
			users[parameter] = append(users[parameter], pubkey[:])
		}
	}
	if r.execution != nil {
		for _, x := range r.execution.indexes() {
			for _, k := range x.keys {
				if wanted[k.key.Parameter()] {
					add(k.key, k.pubkey)
				}
			}
		}
	}
	registered, err := r.registeredKeys(ctx, wanted)
	for _, k := range registered {
		add(k.key, r.names[uint64(k.index)])
	}
	return users, err
}

// registeredKeys also learns the names of the validators that have registered them.
func (r *reader) registeredKeys(
	ctx context.Context, wanted map[leanxmss.Parameter]bool,
) (keys []registeredKey, err error) {
	if r.state == nil {
		return nil, nil
	}
	var indexes []uint64
	for _, k := range r.state.keys {
		if wanted[k.key.Parameter()] {
			keys = append(keys, k)
			indexes = append(indexes, uint64(k.index))
		}
	}
	if len(keys) == 0 {
		return nil, nil
	}
	return beaconapi.AskSynced(ctx, r.nodes, func(c *beaconapi.Client, _ uint64) ([]registeredKey, error) {
		return keys, r.learnNames(ctx, c, indexes)
	})
}
