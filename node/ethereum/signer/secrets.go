package signer

import (
	"context"
	"fmt"
	"sync"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Keys provides the secrets of validator keys. Package node/ethereum/keys implements it.
type Keys interface {
	// Secrets returns the secrets of keys. The caller clears them.
	Secrets(ctx context.Context, keys []*fsmpb.Key) ([]*validator.SecretKey, error)
	// Sealed reports whether this node cannot decrypt secrets, and why.
	Sealed() (reason string, sealed bool)
}

// secrets caches secret keys in locked memory.
type secrets struct {
	keys  Keys
	roots *hashedRoots

	mu     sync.RWMutex
	places map[validator.PublicKey]uint32
	memory lockedMemory
}

func newSecrets(keys Keys) *secrets {
	return &secrets{keys: keys, roots: newHashedRoots(), places: make(map[validator.PublicKey]uint32)}
}

func (s *secrets) sign(ctx context.Context, view *fsm.View, pubkey validator.PublicKey, root [32]byte) (validator.Signature, error) {
	if signature, ok := s.signWithStored(pubkey, root); ok {
		return signature, nil
	}
	if err := s.load(ctx, view, pubkey); err != nil {
		return validator.Signature{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if signature, ok := s.signWithStored(pubkey, root); ok {
		return signature, nil
	}
	return validator.Signature{}, fmt.Errorf("%w: the secrets were cleared", ErrUnavailable)
}

func (s *secrets) signWithStored(pubkey validator.PublicKey, root [32]byte) (validator.Signature, bool) {
	secret := s.stored(pubkey)
	if secret == nil {
		return validator.Signature{}, false
	}
	defer secret.Zero()
	return secret.SignHashed(s.roots.get(root)), true
}

func (s *secrets) stored(pubkey validator.PublicKey) *validator.SecretKey {
	s.mu.RLock()
	defer s.mu.RUnlock()
	place, known := s.places[pubkey]
	if !known {
		return nil
	}
	secret, err := validator.SecretKeyFromBytes(s.memory.at(place))
	if err != nil {
		return nil
	}
	return secret
}

func (s *secrets) has(pubkey validator.PublicKey) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	_, known := s.places[pubkey]
	return known
}

// load derives or decrypts a secret and stores it. It verifies that a derived secret belongs to the public key. An imported
// secret needs no such check, because its encryption binds it to the public key.
func (s *secrets) load(ctx context.Context, view *fsm.View, pubkey validator.PublicKey) error {
	k := view.Key(pubkey[:])
	if k == nil {
		return fmt.Errorf("key %s is not in the state", pubkey)
	}
	list, err := s.keys.Secrets(ctx, []*fsmpb.Key{k})
	if err != nil {
		return fmt.Errorf("secret of key %s: %w", pubkey, err)
	}
	defer list[0].Zero()
	if !k.GetImported() {
		if other := list[0].PublicKey(); other != pubkey {
			return fmt.Errorf("index %d gives key %s, not %s", k.GetIndex(), other, pubkey)
		}
	}
	plain := list[0].Bytes()
	defer clear(plain)
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.places[pubkey]; !known {
		s.places[pubkey] = s.memory.add(plain)
	}
	return nil
}

func (s *secrets) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.places)
	s.memory.free()
}
