package validator

import (
	"errors"
	"fmt"
	"math"
	"sync"
)

const (
	seedLength = 64

	// Every path of EIP-2334 begins with m/12381/3600.
	purpose  = 12381
	coinType = 3600
)

var (
	// ErrSeed is returned for a seed of the wrong length.
	ErrSeed = errors.New("malformed seed")
	// ErrZeroed is returned when a seed is used after Zero.
	ErrZeroed = errors.New("the seed was cleared from memory")
	// ErrIndex is returned for a key index of 2^32 or more, which EIP-2333 does not support.
	ErrIndex = errors.New("key index out of range")
)

// Seed is a 64-byte seed for validator keys (EIP-2333, EIP-2334). It prints as "[redacted]" and
// is safe for concurrent use.
type Seed struct {
	Redacted
	state Hidden[seedState]
}

type seedState struct {
	mu    sync.RWMutex
	bytes [seedLength]byte
	// account is the key at m/12381/3600, the parent of all validator keys. It is nil after Zero.
	account *scalar
}

// SeedFromBytes copies a seed. It must have 64 bytes, like every BIP-39 seed.
func SeedFromBytes(seed []byte) (*Seed, error) {
	if !CanSign {
		return nil, ErrNeedsCgo
	}
	if len(seed) != seedLength {
		return nil, fmt.Errorf("%w: %d bytes, expected %d", ErrSeed, len(seed), seedLength)
	}
	state := &seedState{bytes: [seedLength]byte(seed)}
	state.account = derive(seed, purpose, coinType)
	return &Seed{state: Hide(state)}, nil
}

// Bytes returns a copy of the seed, or nil after Zero. The caller clears it.
func (s *Seed) Bytes() []byte {
	state := s.state.Reveal()
	state.mu.RLock()
	defer state.mu.RUnlock()
	if state.account == nil {
		return nil
	}
	seed := state.bytes
	return seed[:]
}

// Zero clears the seed from memory. Keys derived from it remain valid.
func (s *Seed) Zero() {
	state := s.state.Reveal()
	state.mu.Lock()
	defer state.mu.Unlock()
	clear(state.bytes[:])
	if state.account != nil {
		state.account.Zeroize()
		state.account = nil
	}
}

// SigningKey derives the signing key of a validator, at SigningPath. Errors wrap ErrIndex or
// ErrZeroed.
func (s *Seed) SigningKey(index uint64) (*SecretKey, error) {
	return s.child(index, 0, 0)
}

// WithdrawalKey derives the key for a validator's 0x00 credentials, at the path
// m/12381/3600/index/0. Errors wrap ErrIndex or ErrZeroed.
func (s *Seed) WithdrawalKey(index uint64) (*SecretKey, error) {
	return s.child(index, 0)
}

// Fingerprint identifies the seed by the public key of signing key 0. It is empty after Zero.
func (s *Seed) Fingerprint() string {
	key, err := s.SigningKey(0)
	if err != nil {
		return ""
	}
	defer key.Zero()
	return key.PublicKey().String()
}

// SigningPath is the EIP-2334 path of a signing key: m/12381/3600/index/0/0.
func SigningPath(index uint64) string { return fmt.Sprintf("m/12381/3600/%d/0/0", index) }

func (s *Seed) child(index uint64, rest ...uint32) (*SecretKey, error) {
	if index > math.MaxUint32 {
		return nil, fmt.Errorf("%w: %d, expected less than 2^32", ErrIndex, index)
	}
	state := s.state.Reveal()
	state.mu.RLock()
	defer state.mu.RUnlock()
	if state.account == nil {
		return nil, fmt.Errorf("derive key %d: %w", index, ErrZeroed)
	}
	key := descend(deriveChild(state.account, uint32(index)), rest...)
	return &SecretKey{key: Hide(key)}, nil
}

// derive returns the key at a path below the seed's master key. The seed has at least 32 bytes.
func derive(seed []byte, path ...uint32) *scalar {
	return descend(deriveMaster(seed), path...)
}

// descend derives the key at a path below key. It clears key and all intermediate keys.
func descend(key *scalar, path ...uint32) *scalar {
	for _, index := range path {
		parent := key
		key = deriveChild(parent, index)
		parent.Zeroize()
	}
	return key
}
