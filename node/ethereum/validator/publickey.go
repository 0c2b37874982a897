package validator

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// ErrPublicKey is wrapped by every error about a malformed public key.
var ErrPublicKey = errors.New("malformed BLS public key")

// PublicKey is a compressed BLS12-381 public key, which identifies a validator. Only Check
// verifies that it is a point on the curve.
type PublicKey [48]byte

// ParsePublicKey parses 96 hexadecimal digits with or without 0x before them.
func ParsePublicKey(text string) (PublicKey, error) {
	var key PublicKey
	err := key.UnmarshalText([]byte(text))
	return key, err
}

// String returns 0x and 96 lower-case hexadecimal digits.
func (k PublicKey) String() string { return "0x" + hex.EncodeToString(k[:]) }

// MarshalText returns what String returns.
func (k PublicKey) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText parses 96 hexadecimal digits with an optional 0x prefix. On error it leaves k
// unchanged.
func (k *PublicKey) UnmarshalText(text []byte) error {
	digits := strings.TrimPrefix(string(text), "0x")
	if len(digits) != 2*len(k) {
		return fmt.Errorf("%w: expected %d hexadecimal digits, got %d characters", ErrPublicKey, 2*len(k), len(digits))
	}
	decoded, err := hex.DecodeString(digits)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrPublicKey, err)
	}
	*k = PublicKey(decoded)
	return nil
}

// Check verifies that the key is a point of the right subgroup and not infinity (KeyValidate of
// the BLS signature draft).
func (k PublicKey) Check() error {
	if !isPublicKey(k) {
		return fmt.Errorf("%w: %s is not a valid point of the BLS12-381 G1 subgroup", ErrPublicKey, k)
	}
	return nil
}

// Signature is a compressed BLS12-381 signature.
type Signature [96]byte

// String returns 0x and 192 lower-case hexadecimal digits.
func (s Signature) String() string { return "0x" + hex.EncodeToString(s[:]) }

// MarshalText returns what String returns.
func (s Signature) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// Verify reports whether this is a valid signature of a signing root by key. It checks that both
// points are in their groups and the key is not infinity.
func (s Signature) Verify(key PublicKey, root [32]byte) bool {
	return verify(s, key, root)
}
