package leanxmss

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
)

// SeedLength is the length of an account seed, and of the seeds of its trees.
const SeedLength = 32

var (
	// ErrSeed is wrapped by errors about a seed of the wrong length.
	ErrSeed = errors.New("malformed seed")
	// ErrZeroed is returned when a secret is used after Zero.
	ErrZeroed = errors.New("the secret of the post-quantum key was cleared from memory")
)

// AccountSeed is the whole secret of a key. It prints as "[redacted]", and is safe for concurrent
// use. One seed must never be used with two sizes.
type AccountSeed struct {
	// In a field of another struct, fmt cannot call Format, but follows at most one pointer.
	state **seedState
}

type seedState struct {
	mu       sync.RWMutex
	bytes    [SeedLength]byte
	isZeroed bool
}

// AccountSeedFromBytes copies an account seed.
func AccountSeedFromBytes(seed []byte) (*AccountSeed, error) {
	if len(seed) != SeedLength {
		return nil, fmt.Errorf("%w: %d bytes, expected %d", ErrSeed, len(seed), SeedLength)
	}
	state := new(seedState)
	copy(state.bytes[:], seed)
	return &AccountSeed{&state}, nil
}

// DeriveAccountSeed derives the account seed at a path below the BIP-39 seed of a mnemonic.
func DeriveAccountSeed(seed []byte, path Path) (*AccountSeed, error) {
	const shortest, longest = 16, 64
	if len(seed) < shortest || len(seed) > longest {
		return nil, fmt.Errorf("%w: %d bytes, expected %d to %d", ErrSeed, len(seed), shortest, longest)
	}
	if err := path.Check(); err != nil {
		return nil, err
	}
	node := make([]byte, sha512.Size)
	defer clear(node)
	key, chainCode := node[:SeedLength], node[SeedLength:]
	mac := hmac.New(sha512.New, []byte("Ethereum PQ seed"))
	mac.Write(seed)
	mac.Sum(node[:0])
	for _, index := range []uint64{purpose, coinType, path.ChainID, uint64(path.Role), path.Account, path.Generation} {
		mac = hmac.New(sha512.New, chainCode)
		mac.Write([]byte{0})
		mac.Write(key)
		mac.Write(bigEndian(index + MaxIndex + 1))
		mac.Sum(node[:0])
	}
	return AccountSeedFromBytes(key)
}

// Bytes returns a copy of the seed, which the caller clears.
func (s *AccountSeed) Bytes() ([]byte, error) {
	state := *s.state
	state.mu.RLock()
	defer state.mu.RUnlock()
	if state.isZeroed {
		return nil, ErrZeroed
	}
	return append([]byte(nil), state.bytes[:]...), nil
}

// Zero clears the seed from memory. Signers and provers have secrets of their own.
func (s *AccountSeed) Zero() {
	state := *s.state
	state.mu.Lock()
	defer state.mu.Unlock()
	clear(state.bytes[:])
	state.isZeroed = true
}

// Format writes "[redacted]" for every verb.
func (AccountSeed) Format(out fmt.State, _ rune) { _, _ = io.WriteString(out, "[redacted]") }

// Parameter returns the first half of the public key, which needs no tree. It differs for each seed
// and each number of leaves.
func (s *AccountSeed) Parameter(size Size) (Parameter, error) {
	if err := size.Check(); err != nil {
		return Parameter{}, err
	}
	x, err := newXMSS(s, size.XMSS)
	if err != nil {
		return Parameter{}, err
	}
	defer x.zero()
	return x.parameter, nil
}

// expand sets out to HKDF-Expand of the seed, which is one HMAC for this length.
func (s *AccountSeed) expand(info string, out *[SeedLength]byte) error {
	seed, err := s.Bytes()
	if err != nil {
		return err
	}
	defer clear(seed)
	mac := hmac.New(sha256.New, seed)
	mac.Write(append([]byte(info), 1))
	mac.Sum(out[:0])
	return nil
}

// bigEndian returns the lowest four bytes of a number.
func bigEndian(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n)[4:] }
