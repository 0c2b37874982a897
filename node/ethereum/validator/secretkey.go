package validator

import (
	"errors"

	blst "github.com/supranational/blst/bindings/go"
)

// ErrSecretKey is returned by SecretKeyFromBytes.
var ErrSecretKey = errors.New("malformed BLS secret key: expected 32 bytes, big endian, above zero and below the group order")

// domainSeparation is the ciphersuite of the consensus specification.
var domainSeparation = []byte("BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_")

// SecretKey is a BLS12-381 secret key. It prints as "[redacted]". All methods but Zero are safe
// for concurrent use.
type SecretKey struct {
	Redacted
	key Hidden[blst.SecretKey]
}

// SecretKeyFromBytes copies a key of 32 bytes, big endian. It returns ErrSecretKey if the length is wrong, or if the number
// is zero or not below the group order.
func SecretKeyFromBytes(secret []byte) (*SecretKey, error) {
	key := new(blst.SecretKey)
	if key.Deserialize(secret) == nil || !key.Valid() {
		return nil, ErrSecretKey
	}
	return &SecretKey{key: Hide(key)}, nil
}

// Bytes returns the key as 32 bytes, big endian. The caller clears them.
func (k *SecretKey) Bytes() []byte { return k.key.Reveal().Serialize() }

// PublicKey returns the public key.
func (k *SecretKey) PublicKey() PublicKey {
	return PublicKey(new(blst.P1Affine).From(k.key.Reveal()).Compress())
}

// Sign signs a signing root: the hash tree root of an object and its domain.
func (k *SecretKey) Sign(root [32]byte) Signature {
	return Signature(new(blst.P2Affine).Sign(k.key.Reveal(), root[:], domainSeparation).Compress())
}

// HashedRoot is a signing root as a point of the curve.
type HashedRoot struct{ point *blst.P2 }

// HashRoot hashes a signing root to the curve. This step does not depend on the key, and is half of the work of a signature.
func HashRoot(root [32]byte) HashedRoot {
	return HashedRoot{blst.HashToG2(root[:], domainSeparation)}
}

// SignHashed signs a root that HashRoot has already hashed to the curve. It is faster than Sign when many keys sign the same
// root.
func (k *SecretKey) SignHashed(root HashedRoot) Signature {
	return Signature(root.point.Mult(k.key.Reveal()).Compress())
}

// Zero clears the key from memory. Later signatures are invalid.
func (k *SecretKey) Zero() { k.key.Reveal().Zeroize() }
