package validator

import (
	"crypto/pbkdf2"
	"crypto/sha512"
	"errors"
	"fmt"

	"golang.org/x/text/unicode/norm"

	"github.com/keysteward/keysteward/node/ethereum/validator/mnemonic"
)

// ErrMnemonic is wrapped by every error of ParseMnemonic.
var ErrMnemonic = errors.New("invalid mnemonic")

// mnemonicRounds is BIP-39's number of PBKDF2 iterations.
const mnemonicRounds = 2048

// Mnemonic is a BIP-39 mnemonic of 12 to 24 words. It prints as "[redacted]". The zero
// value is empty.
type Mnemonic struct {
	Redacted
	words Hidden[string] // words are in lower case and NFKD, separated by single spaces.
}

// NewMnemonic returns the mnemonic of 24 words for 256 bits of entropy. The error is always nil.
func NewMnemonic(entropy [32]byte) (Mnemonic, error) {
	words := mnemonic.Encode(entropy)
	return Mnemonic{words: Hide(&words)}, nil
}

// ParseMnemonic parses a mnemonic of 12, 15, 18, 21 or 24 words in any language of BIP-39. It
// accepts the same layouts as [mnemonic.Parse]. Errors wrap ErrMnemonic. They reveal nothing of the
// mnemonic, except for at most one suggested correction.
func ParseMnemonic(text string) (Mnemonic, error) {
	sentence, err := mnemonic.Parse(text)
	if err != nil {
		return Mnemonic{}, fmt.Errorf("%w: %w", ErrMnemonic, err)
	}
	return Mnemonic{words: Hide(&sentence)}, nil
}

// Reveal returns the words, separated by single spaces.
func (m Mnemonic) Reveal() string {
	if words := m.words.Reveal(); words != nil {
		return *words
	}
	return ""
}

// Seed derives the seed from the mnemonic and the passphrase, which can be empty (BIP-39). A
// wrong passphrase is not detectable: it results in another seed. Seed panics unless [CanSign].
func (m Mnemonic) Seed(passphrase string) *Seed {
	salt := []byte("mnemonic" + norm.NFKD.String(passphrase))
	derived, err := pbkdf2.Key(sha512.New, m.Reveal(), salt, mnemonicRounds, seedLength)
	if err != nil {
		// Key derivation fails only in a process that is restricted to FIPS 140.
		panic(fmt.Sprintf("derive seed from mnemonic: %v", err))
	}
	defer clear(derived)
	seed, err := SeedFromBytes(derived)
	if err != nil {
		panic(fmt.Sprintf("derive seed from mnemonic: %v", err))
	}
	return seed
}
