package validators

import (
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// groupLookupTTL is how long one lookup serves the exits of a group. It is a third of a slot on
	// public networks. If a validator has changed meanwhile, the beacon nodes reject its exit.
	groupLookupTTL = 4 * time.Second
	// groupRetention is how long the groups are kept after their last use.
	groupRetention = time.Hour
)

type foundValidators = map[validator.PublicKey]*beacon.Validator

// exitGroups lets exits that are submitted one by one share their lookups on the beacon node. Keys
// that were previewed together form a group. The preview's own result is not used, because a person
// may take long to confirm it. The zero value is valid.
type exitGroups struct {
	mu      sync.Mutex
	byKey   map[validator.PublicKey]*exitGroup
	lastUse time.Time
}

type exitGroup struct {
	pubkeys []validator.PublicKey
	found   foundValidators
	readAt  time.Time
}

// add makes the keys a group, and takes them out of their earlier groups.
func (e *exitGroups) add(pubkeys []validator.PublicKey) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.byKey == nil || time.Since(e.lastUse) > groupRetention {
		e.byKey = map[validator.PublicKey]*exitGroup{}
	}
	e.lastUse = time.Now()
	group := &exitGroup{pubkeys: pubkeys}
	for _, pubkey := range pubkeys {
		e.byKey[pubkey] = group
	}
}

// take returns the validator of a key, or nil if the chain has none. The key leaves its group, so
// a repeated request for its exit always asks the beacon node.
func (e *exitGroups) take(
	pubkey validator.PublicKey, lookUp func([]validator.PublicKey) (foundValidators, error),
) (*beacon.Validator, error) {
	group, recent, others := e.leave(pubkey)
	if recent != nil {
		return recent, nil
	}
	began := time.Now()
	found, err := lookUp(append(others, pubkey))
	if group == nil {
		return found[pubkey], err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	group.found = found
	group.readAt = began
	if err != nil || time.Since(began) > groupLookupTTL/2 {
		// Each exit would repeat such a lookup, so the other keys are read one by one.
		group.found = nil
		group.pubkeys = nil
	}
	return found[pubkey], err
}

// forget makes all further exits ask the beacon node first. So they are not recorded while no
// beacon node can take them.
func (e *exitGroups) forget() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.byKey = nil
}

// leave removes a key from its group. It returns the key's validator if the group was read
// recently, and otherwise the keys that remain in the group.
func (e *exitGroups) leave(
	pubkey validator.PublicKey,
) (group *exitGroup, recent *beacon.Validator, others []validator.PublicKey) {
	e.mu.Lock()
	defer e.mu.Unlock()
	group = e.byKey[pubkey]
	if group == nil {
		return nil, nil, nil
	}
	delete(e.byKey, pubkey)
	e.lastUse = time.Now()
	if v := group.found[pubkey]; v != nil && time.Since(group.readAt) < groupLookupTTL {
		return group, v, nil
	}
	for _, other := range group.pubkeys {
		if e.byKey[other] == group {
			others = append(others, other)
		}
	}
	return group, nil, others
}
