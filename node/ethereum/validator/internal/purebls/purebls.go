// Package purebls checks BLS12-381 keys and signatures without C, by means of gnark-crypto. It
// accepts exactly what blst accepts.
//
// It cannot sign, because the duration of gnark-crypto's multiplication depends on the scalar,
// which would leak the secret key.
package purebls

import (
	"math/big"

	bls12381 "github.com/consensys/gnark-crypto/ecc/bls12-381"
	"github.com/consensys/gnark-crypto/ecc/bls12-381/fr"
)

// IsSecretKey reports whether secret has 32 bytes, and is a big-endian number above zero and below
// the group order.
func IsSecretKey(secret []byte) bool {
	var number fr.Element
	defer number.SetZero()
	return number.SetBytesCanonical(secret) == nil && !number.IsZero()
}

// PublicKey returns the compressed public key of a secret key. It splits the secret into two random
// summands and multiplies each, so that repeated timing measurements never see the same
// scalar.
func PublicKey(secret *[32]byte) [48]byte {
	var mask, rest fr.Element
	defer mask.SetZero()
	defer rest.SetZero()
	mask.MustSetRandom()
	rest.SetBytes(secret[:])
	rest.Sub(&rest, &mask)
	return new(bls12381.G1Affine).Add(timesGenerator(&mask), timesGenerator(&rest)).Bytes()
}

func timesGenerator(factor *fr.Element) *bls12381.G1Affine {
	number := factor.BigInt(new(big.Int))
	defer clear(number.Bits())
	return new(bls12381.G1Affine).ScalarMultiplicationBase(number)
}

// IsPublicKey reports whether key is a compressed point of the subgroup, other than infinity.
func IsPublicKey(key [48]byte) bool {
	_, valid := parsePublicKey(key)
	return valid
}

func parsePublicKey(key [48]byte) (point bls12381.G1Affine, valid bool) {
	_, err := point.SetBytes(key[:]) // SetBytes checks the subgroup.
	return point, err == nil && !point.IsInfinity()
}

// Verify reports whether key is valid and has signed the message in the given ciphersuite.
func Verify(signature [96]byte, key [48]byte, message, ciphersuite []byte) bool {
	signer, valid := parsePublicKey(key)
	if !valid {
		return false
	}
	var signed bls12381.G2Affine
	if _, err := signed.SetBytes(signature[:]); err != nil {
		return false
	}
	hashed, err := bls12381.HashToG2(message, ciphersuite)
	if err != nil {
		return false
	}
	_, _, generator, _ := bls12381.Generators()
	generator.Neg(&generator)
	holds, err := bls12381.PairingCheck([]bls12381.G1Affine{generator, signer}, []bls12381.G2Affine{signed, hashed})
	return err == nil && holds
}
