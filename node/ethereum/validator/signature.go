package validator

import "encoding/hex"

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
