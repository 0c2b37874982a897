//go:build cgo

package validator

import blst "github.com/supranational/blst/bindings/go"

// CanSign reports whether this build can derive keys and sign, which needs cgo. See [ErrNeedsCgo].
const CanSign = true

type (
	scalar      = blst.SecretKey
	hashedPoint = blst.P2
)

func parseScalar(secret []byte) (_ *scalar, valid bool) {
	key := new(scalar)
	return key, key.Deserialize(secret) != nil && key.Valid()
}

func publicKeyOf(key *scalar) PublicKey { return PublicKey(new(blst.P1Affine).From(key).Compress()) }

func isPublicKey(key PublicKey) bool {
	point := new(blst.P1Affine).Uncompress(key[:])
	return point != nil && point.KeyValidate()
}

func verify(signature Signature, key PublicKey, root [32]byte) bool {
	return new(blst.P2Affine).VerifyCompressed(signature[:], true, key[:], true, root[:], domainSeparation)
}

func sign(key *scalar, root [32]byte) Signature {
	return Signature(new(blst.P2Affine).Sign(key, root[:], domainSeparation).Compress())
}

func hashToCurve(root [32]byte) *hashedPoint { return blst.HashToG2(root[:], domainSeparation) }

func signHashed(key *scalar, point *hashedPoint) Signature {
	return Signature(point.Mult(key).Compress())
}

func deriveMaster(seed []byte) *scalar { return blst.DeriveMasterEip2333(seed) }

func deriveChild(parent *scalar, index uint32) *scalar { return parent.DeriveChildEip2333(index) }
