package validator

import "errors"

// ErrSecretKey is returned by SecretKeyFromBytes.
var ErrSecretKey = errors.New(
	"malformed BLS secret key: expected 32 bytes, big endian, above zero and below the group order")

// ErrNeedsCgo means that a build without cgo was asked to derive a key or to sign. [SeedFromBytes]
// and [NewDepositData] return it. [Mnemonic.Seed], [SecretKey.Sign], [SecretKey.SignHashed] and
// [HashRoot] have no error result, so they panic instead: check [CanSign] first.
var ErrNeedsCgo = errors.New(
	"deriving keys and signing need the C library blst, and this program was built without cgo")

// domainSeparation is the ciphersuite of the consensus specification.
var domainSeparation = []byte("BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_")

// SecretKey is a BLS12-381 secret key. It prints as "[redacted]". All methods but Zero are safe
// for concurrent use.
type SecretKey struct {
	Redacted
	key Hidden[scalar]
}

// SecretKeyFromBytes copies a key of 32 bytes, big endian. It returns ErrSecretKey if the length is
// wrong, or if the number is zero or not below the group order.
func SecretKeyFromBytes(secret []byte) (*SecretKey, error) {
	key, valid := parseScalar(secret)
	if !valid {
		return nil, ErrSecretKey
	}
	return &SecretKey{key: Hide(key)}, nil
}

// Bytes returns the key as 32 bytes, big endian. The caller clears them.
func (k *SecretKey) Bytes() []byte { return k.key.Reveal().Serialize() }

// PublicKey returns the public key.
func (k *SecretKey) PublicKey() PublicKey {
	return publicKeyOf(k.key.Reveal())
}

// Sign signs a signing root: the hash tree root of an object and its domain. It panics unless
// [CanSign].
func (k *SecretKey) Sign(root [32]byte) Signature {
	return sign(k.key.Reveal(), root)
}

// HashedRoot is a signing root as a point of the curve.
type HashedRoot struct{ point *hashedPoint }

// HashRoot hashes a signing root to the curve. This step does not depend on the key, and is half of
// the work of a signature.
func HashRoot(root [32]byte) HashedRoot {
	return HashedRoot{hashToCurve(root)}
}

// SignHashed signs a root that HashRoot has already hashed to the curve. It is faster than Sign
// when many keys sign the same root.
func (k *SecretKey) SignHashed(root HashedRoot) Signature {
	return signHashed(k.key.Reveal(), root.point)
}

// Zero clears the key from memory. Later signatures are invalid.
func (k *SecretKey) Zero() { k.key.Reveal().Zeroize() }

// ZeroAll clears all keys from memory. It skips nil entries, so the list may be partly filled.
func ZeroAll(keys []*SecretKey) {
	for _, key := range keys {
		if key != nil {
			key.Zero()
		}
	}
}
