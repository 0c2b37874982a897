package signer

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/harden"
	"github.com/keysteward/keysteward/node/sleep"
)

// Keys provides the secrets of validator keys. Package node/ethereum/keys implements it.
type Keys interface {
	// Secrets returns the secrets of keys. The caller clears them.
	Secrets(ctx context.Context, keys []*fsmpb.Key) ([]*validator.SecretKey, error)
	// Sealed reports whether this node cannot decrypt secrets, and why.
	Sealed() (reason string, sealed bool)
}

// secretCache caches secret keys in locked memory.
type secretCache struct {
	keys  Keys
	roots *hashedRoots

	mu        sync.RWMutex
	positions map[validator.PublicKey]uint32
	memory    lockedMemory
}

func newSecretCache(keys Keys) *secretCache {
	return &secretCache{keys: keys, roots: newHashedRoots(), positions: make(map[validator.PublicKey]uint32)}
}

func (c *secretCache) sign(
	ctx context.Context, view *fsm.View, pubkey validator.PublicKey, root [32]byte,
) (validator.Signature, error) {
	if signature, ok := c.signWithStored(pubkey, root); ok {
		return signature, nil
	}
	if err := c.load(ctx, view, pubkey); err != nil {
		return validator.Signature{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if signature, ok := c.signWithStored(pubkey, root); ok {
		return signature, nil
	}
	return validator.Signature{}, fmt.Errorf("%w: the secrets were cleared", ErrUnavailable)
}

func (c *secretCache) signWithStored(pubkey validator.PublicKey, root [32]byte) (validator.Signature, bool) {
	secret := c.stored(pubkey)
	if secret == nil {
		return validator.Signature{}, false
	}
	defer secret.Zero()
	return secret.SignHashed(c.roots.get(root)), true
}

func (c *secretCache) stored(pubkey validator.PublicKey) *validator.SecretKey {
	c.mu.RLock()
	defer c.mu.RUnlock()
	place, known := c.positions[pubkey]
	if !known {
		return nil
	}
	secret, err := validator.SecretKeyFromBytes(c.memory.at(place))
	if err != nil {
		return nil
	}
	return secret
}

func (c *secretCache) has(pubkey validator.PublicKey) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	_, known := c.positions[pubkey]
	return known
}

// load derives or decrypts a secret and stores it. It verifies that a derived secret belongs to the
// public key. An imported secret needs no such check, because its encryption binds it to the public
// key.
func (c *secretCache) load(ctx context.Context, view *fsm.View, pubkey validator.PublicKey) error {
	k := view.Key(pubkey[:])
	if k == nil {
		return fmt.Errorf("key %s is not in the cluster state", pubkey)
	}
	list, err := c.keys.Secrets(ctx, []*fsmpb.Key{k})
	if err != nil {
		return fmt.Errorf("secret of key %s: %w", pubkey, err)
	}
	defer list[0].Zero()
	if !k.GetImported() {
		if other := list[0].PublicKey(); other != pubkey {
			return fmt.Errorf("at index %d the seed derives key %s, not %s", k.GetIndex(), other, pubkey)
		}
	}
	plain := list[0].Bytes()
	defer clear(plain)
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.positions[pubkey]; !known {
		c.positions[pubkey] = c.memory.add(plain)
	}
	return nil
}

// forgetErased overwrites the secrets of erased keys. Their places in memory are not used again.
func (c *secretCache) forgetErased(view *fsm.View) {
	for erasure := range view.Erasures() {
		if pubkey := validator.PublicKey(erasure.GetPubkey()); c.has(pubkey) {
			c.forget(pubkey)
		}
	}
}

func (c *secretCache) forget(pubkey validator.PublicKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if place, known := c.positions[pubkey]; known {
		clear(c.memory.at(place))
		delete(c.positions, pubkey)
	}
}

func (c *secretCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.positions)
	c.memory.free()
}

const (
	secretLength    = 32
	secretsPerBlock = 2048 // A block has 64 KiB.
)

// lockedMemory stores secrets side by side in memory blocks that [harden.NewPages] allocates.
type lockedMemory struct {
	blocks [][]byte
	used   uint32
}

// add stores a copy of the secret and returns its position.
func (m *lockedMemory) add(secret []byte) uint32 {
	if m.used == uint32(len(m.blocks))*secretsPerBlock { //nolint:gosec // far below 2^32 keys
		m.blocks = append(m.blocks, harden.NewPages(secretLength*secretsPerBlock))
	}
	place := m.used
	m.used++
	copy(m.at(place), secret)
	return place
}

func (m *lockedMemory) at(place uint32) []byte {
	from := place % secretsPerBlock * secretLength
	return m.blocks[place/secretsPerBlock][from : from+secretLength]
}

func (m *lockedMemory) free() {
	for _, block := range m.blocks {
		harden.FreePages(block)
	}
	*m = lockedMemory{}
}

// preloadEvery is the shortest time between two searches for new keys.
const preloadEvery = 200 * time.Millisecond

// preloadSecrets runs in the background until the context ends. It loads the secrets of all keys
// that pods use through the signer. A request does not wait for preloadSecrets: it loads a missing
// secret itself. It also drops the secrets of erased keys.
func (s *Signer) preloadSecrets(ctx context.Context) {
	for {
		view := s.node.View()
		pause := max(preloadEvery, s.shares.Update())
		s.secrets.forgetErased(view)
		if _, sealed := s.secrets.keys.Sealed(); !sealed {
			s.loadAll(ctx, view)
		}
		if !view.WatchSigner().Wait(ctx.Done()) {
			return
		}
		// Wait before scanning the keys again, so that a burst of state changes causes only one
		// scan.
		if sleep.For(ctx, pause) != nil {
			return
		}
	}
}

func (s *Signer) loadAll(ctx context.Context, view *fsm.View) {
	for h := range s.shares.Holdings(view) {
		if !h.Remote {
			continue
		}
		for _, key := range h.Keys {
			if ctx.Err() != nil {
				return
			}
			if pubkey := validator.PublicKey(key); !s.secrets.has(pubkey) {
				// Ignore errors. A signing request for this key tries to load the secret again, and
				// reports the failure.
				_ = s.secrets.load(ctx, view, pubkey)
			}
		}
	}
}
