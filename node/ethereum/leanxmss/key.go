package leanxmss

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// Scheme is the name that keystores have for these keys. A change of the scheme gets another name.
const Scheme = "leanxmss"

// Height is the height of both trees, also in a pruned key.
const Height = 32

var (
	// ErrSize is wrapped by errors about an impossible size.
	ErrSize = errors.New("invalid size of a post-quantum key")
	// ErrEncoding is wrapped by errors about the text of a public key or a root.
	ErrEncoding = errors.New("expected 40 bytes as 80 hexadecimal digits")
)

// Size says that a key has 2^XMSS leaves and covers 2^VRF slots, both from 0 on. Keystores call
// these numbers log lifetimes.
type Size struct{ XMSS, VRF int }

// FullSize returns the only size that is allowed outside development networks.
func FullSize() Size { return Size{XMSS: Height, VRF: Height} }

// IsPruned reports whether a tree is smaller than in [FullSize].
func (s Size) IsPruned() bool { return s != FullSize() }

// Check fails if a tree cannot have this size.
func (s Size) Check() error {
	if min(s.XMSS, s.VRF) < 0 || max(s.XMSS, s.VRF) > Height {
		return fmt.Errorf("%w: 2^%d leaves and 2^%d slots, expected 2^0 to 2^%d", ErrSize, s.XMSS, s.VRF, Height)
	}
	return nil
}

// Key is the public part of a validator's key.
type Key struct {
	PublicKey PublicKey
	VRFRoot   VRFRoot
	Size      Size
}

// Parameter is the first half of a public key. The second is the root of its tree.
type Parameter [hashLength]byte

// PublicKey verifies signatures.
type PublicKey [2 * hashLength]byte

// Parameter returns the first half.
func (k PublicKey) Parameter() Parameter { return Parameter(k[:hashLength]) }

func (k PublicKey) root() []byte { return k[hashLength:] }

// String returns 0x and 80 hexadecimal digits.
func (k PublicKey) String() string { return "0x" + hex.EncodeToString(k[:]) }

// MarshalText implements encoding.TextMarshaler.
func (k PublicKey) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText accepts hexadecimal digits with or without 0x.
func (k *PublicKey) UnmarshalText(text []byte) error { return decodeHex(k[:], text) }

// VRFRoot verifies proofs of the VRF.
type VRFRoot [valueLength]byte

// String returns 0x and 80 hexadecimal digits.
func (r VRFRoot) String() string { return "0x" + hex.EncodeToString(r[:]) }

// MarshalText implements encoding.TextMarshaler.
func (r VRFRoot) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText accepts hexadecimal digits with or without 0x.
func (r *VRFRoot) UnmarshalText(text []byte) error { return decodeHex(r[:], text) }

// decodeHex quotes nothing in its error, because the text may be a secret in the wrong place.
func decodeHex(out, text []byte) error {
	decoded, err := hex.DecodeString(strings.TrimPrefix(string(text), "0x"))
	if err != nil || len(decoded) != len(out) {
		return ErrEncoding
	}
	copy(out, decoded)
	return nil
}
