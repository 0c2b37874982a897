package signerproxy

import (
	"context"
	"errors"
	"maps"
	"slices"
)

const simSignerURL = "http://127.0.0.1:9000"

// These are the validator clients that the simulation has models of.
const (
	simPrysm      = "prysm"
	simLighthouse = "lighthouse"
	simTeku       = "teku"
	simNimbus     = "nimbus"
	simLodestar   = "lodestar"
	simVero       = "vero"
)

var (
	simClients      = []string{simPrysm, simLighthouse, simTeku, simNimbus, simLodestar, simVero}
	errClientIsDown = errors.New("connection refused")
)

// simClient is a model of a validator client and its keymanager API. The delays are the longest
// that runs of the clients showed, or that their sources allow. Its methods lock the simulation.
type simClient struct {
	sim  *simulation
	name string
	// down means that the client neither answers nor signs.
	down bool
	// outdated means that the client does not know the fork, and keeps the former version.
	outdated bool
	keys     map[string]*simKey
	listed   []remoteKey
	// indexKnown has the slot from which Teku knows the validator index of a key.
	indexKnown map[string]uint64
	// syncsFrom is the first slot in which the client signs sync messages with any key.
	syncsFrom uint64
	// lateSlot is a slot for which Lodestar fetches the attestation duties too late.
	lateSlot uint64
	// used has the settings of single keys, and reported what the keymanager API says of them.
	used, reported map[keySetting]string
	pod            *simPod
	rules          *clientRules
}

func newSimClient(s *simulation, p *simPod, name string, rules *clientRules) *simClient {
	return &simClient{
		sim: s, pod: p, name: name, keys: map[string]*simKey{}, indexKnown: map[string]uint64{},
		used: map[keySetting]string{}, reported: map[keySetting]string{}, rules: rules,
	}
}

// has is false for a key that Teku is importing again, whose record the simulation keeps.
func (c *simClient) has(key string) bool {
	return c.keys[key] != nil && c.keys[key].attestsFrom != never
}

// simKey is a key in a client. Its numbers are slots.
type simKey struct {
	added, attestsFrom, proposesFrom, syncsFrom uint64
	// attested and synced are those of the last answered messages, or 0.
	attested, synced uint64
}

const never = 1 << 62

func (c *simClient) list(context.Context) ([]remoteKey, error) {
	c.sim.mu.Lock()
	defer c.sim.mu.Unlock()
	if c.down {
		return nil, errClientIsDown
	}
	if c.listed == nil {
		for _, key := range slices.Sorted(maps.Keys(c.keys)) {
			c.listed = append(c.listed, remoteKey{Pubkey: key, URL: simSignerURL})
		}
	}
	return c.listed, nil
}

func (c *simClient) listKeystores(context.Context) ([]string, error) { return nil, nil }

func (c *simClient) add(_ context.Context, keys []string) error {
	c.sim.mu.Lock()
	defer c.sim.mu.Unlock()
	if c.down {
		return errClientIsDown
	}
	c.rules.imports(keys, c.has)
	slot := c.sim.slot
	from := c.firstSlotOfNewKey()
	syncsFrom := from
	proposesFrom := from
	switch {
	case c.name == simNimbus && len(c.keys) > 0:
		// Nimbus keeps the proposals that it has for the epoch in which it looks the key up.
		proposesFrom = nextEpochStart(from - 1)
	case c.name == simTeku && len(c.indexKnown) > 0:
		syncsFrom = never
	case c.name == simLodestar && len(c.keys) > 0 && !c.sim.gentle:
		c.syncsFrom = slot + simSlots
		c.lateSlot = from
	}
	for _, key := range keys {
		if c.keys[key] == nil {
			c.sim.logf("%s gets %.8s", c.pod.id.GetName(), key)
			c.pod.imports[key]++
			c.keys[key] = &simKey{added: slot}
		}
		c.keys[key].attestsFrom = from
		c.keys[key].proposesFrom = proposesFrom
		c.keys[key].syncsFrom = syncsFrom
	}
	if c.name == simTeku {
		c.recalculateDuties()
	}
	c.listed = nil
	return nil
}

func nextEpochStart(slot uint64) uint64 { return slot - slot%simSlots + simSlots }

func (c *simClient) firstSlotOfNewKey() uint64 {
	slot := c.sim.slot
	epochStart := slot - slot%simSlots
	switch {
	case c.name == simVero && len(c.keys) > 0:
		// It already has the attestation duties of the epoch that follows its lookup.
		return nextEpochStart(slot+1) + simSlots
	case c.name == simVero:
		return nextEpochStart(slot + 1) // It looks keys up when an epoch's last slot begins.
	case len(c.keys) == 0 && len(c.indexKnown) == 0, c.name == simLighthouse:
		return slot + 2
	case c.name == simNimbus:
		return slot + 3
	case c.name == simPrysm:
		return epochStart + simSlots
	case c.name == simLodestar:
		return epochStart + 2*simSlots
	default:
		return epochStart + 3*simSlots
	}
}

// restart makes the client forget its keys and their settings.
func (c *simClient) restart() {
	clear(c.keys)
	clear(c.used)
	clear(c.reported)
	clear(c.indexKnown)
	c.listed = nil
}

// recalculateDuties is what Teku does at each import, for the keys whose index it has looked up in
// an epoch's second slot.
func (c *simClient) recalculateDuties() {
	slot := c.sim.slot
	for key, k := range c.keys {
		if c.indexKnown[key] == 0 {
			c.indexKnown[key] = (slot+simSlots-1)/simSlots*simSlots + 2
		}
		if slot >= c.indexKnown[key] {
			k.attestsFrom = min(k.attestsFrom, slot)
			k.proposesFrom = min(k.proposesFrom, slot)
			k.syncsFrom = min(k.syncsFrom, slot)
		}
	}
}

func (c *simClient) remove(_ context.Context, keys []string) error {
	c.sim.mu.Lock()
	defer c.sim.mu.Unlock()
	if c.down {
		return errClientIsDown
	}
	c.rules.deletes(keys)
	for _, key := range keys {
		// A key that is imported again loses its duties, but not the record of what it has signed.
		if c.name == simTeku && c.pod.isGiven(key) {
			c.keys[key].attestsFrom = never
			c.keys[key].proposesFrom = never
			c.keys[key].syncsFrom = never
			continue
		}
		c.sim.checkRemoval(c.pod, key)
		delete(c.keys, key)
		c.forgetSettings(key)
	}
	c.listed = nil
	return nil
}
