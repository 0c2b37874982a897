package leanxmss

import (
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss/internal/keccak"
)

// ErrOtherSeed is wrapped by the error about a public key that a seed does not give.
var ErrOtherSeed = errors.New("the public parameter does not match the seed")

// Signer signs with one key, and is safe for concurrent use. With a full key it holds 20 MiB.
type Signer struct {
	publicKey PublicKey
	loaded    *loaded
}

// NewSigner checks that the seed gives the first half of the public key, and the XMSS cache the
// second. The key must come from a trusted source: with a forged root and its cache, the signer
// would vouch for one-time keys of others. The caller calls [Signer.Zero].
func NewSigner(seed *AccountSeed, key Key, cache *Cache) (*Signer, error) {
	return newSigner(seed, key, cache, keccak.Fastest())
}

func newSigner(seed *AccountSeed, key Key, cache *Cache, kernel *keccak.Kernel) (*Signer, error) {
	if err := seed.CheckParameter(key); err != nil {
		return nil, err
	}
	l, err := load(seed, XMSS.shape(key.Size), key.PublicKey.root(), cache, kernel)
	if err != nil {
		return nil, err
	}
	return &Signer{publicKey: key.PublicKey, loaded: l}, nil
}

// CheckParameter fails unless the seed gives the first half of the public key.
func (s *AccountSeed) CheckParameter(key Key) error {
	parameter, err := s.Parameter(key.Size)
	if err == nil && parameter != key.PublicKey.Parameter() {
		return fmt.Errorf("%w: key %s has another seed, or not 2^%d leaves", ErrOtherSeed, key.PublicKey, key.Size.XMSS)
	}
	return err
}

// Sign always gives the same signature for the same message and leaf. The caller must never give
// one leaf two messages.
func (s *Signer) Sign(message Message, leaf uint32) (*Signature, error) {
	signature, index := new(Signature), uint64(leaf)
	copy(signature[:], bigEndian(index))
	err := s.loaded.open(index, signature.path(), func(w *worker) error {
		x := w.tree.scheme.(*xmss)
		keccak256(signature.randomizer(), x.randomizerKey[:], x.parameter[:], []byte(frame), message[:], signature[:4])
		found := search(w.engine, signature.randomizer(), s.publicKey.afterRandomizer(message, index))
		digits, _ := s.publicKey.digits(signature.randomizer(), message, index)
		x.reveal(signature.values(), index, digits)
		// A wrong signature could reveal more of the one-time key than the right one.
		if !found || !s.publicKey.Verify(message, signature) {
			return fmt.Errorf("%w: the signature at leaf %d does not verify: use another machine", ErrFault, leaf)
		}
		return nil
	})
	if err != nil {
		clear(signature[:])
		return nil, err
	}
	return signature, nil
}

// Zero clears the signer's secrets from memory.
func (s *Signer) Zero() { s.loaded.zero() }
