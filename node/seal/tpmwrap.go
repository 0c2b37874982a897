package seal

import (
	"bytes"
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/google/go-tpm/tpm2"
)

const (
	// coordinateBytes is the size of a P-256 coordinate in bytes.
	coordinateBytes = 32
	tpmWrapVersion  = 1
	// tpmWrapHeaderBytes is the size of what precedes the ciphertext: the version byte and HPKE's
	// encapsulated key.
	tpmWrapHeaderBytes = 1 + 1 + 2*coordinateBytes
)

// tpmTemplate returns the template from which the TPM derives the key. The key is created in the
// TPM, cannot leave it, and only decrypts. It is unrestricted, as ECDH requires. The template's
// Unique field makes the key differ from the storage root key that all programs share. Any change
// to the template gives a different key.
func tpmTemplate() tpm2.TPMTPublic {
	ours := sha256.Sum256([]byte("keysteward key-encryption key, version 1"))
	return tpmPublic(ours[:], make([]byte, coordinateBytes))
}

// tpmPublic returns the public area of the key with these coordinates.
func tpmPublic(x, y []byte) tpm2.TPMTPublic {
	return tpm2.TPMTPublic{
		Type:    tpm2.TPMAlgECC,
		NameAlg: tpm2.TPMAlgSHA256,
		ObjectAttributes: tpm2.TPMAObject{
			FixedTPM: true, FixedParent: true, SensitiveDataOrigin: true,
			// The password is empty, so access to the device is enough to use the key.
			UserWithAuth: true,
			// Without a password, the key needs no lockout against dictionary attacks.
			NoDA:    true,
			Decrypt: true,
		},
		Parameters: tpm2.NewTPMUPublicParms(tpm2.TPMAlgECC, &tpm2.TPMSECCParms{CurveID: tpm2.TPMECCNistP256}),
		Unique: tpm2.NewTPMUPublicID(tpm2.TPMAlgECC, &tpm2.TPMSECCPoint{
			X: tpm2.TPM2BECCParameter{Buffer: x},
			Y: tpm2.TPM2BECCParameter{Buffer: y},
		}),
	}
}

// publicArea returns the public area (TPMT_PUBLIC) for a public key, encoded in the same way as by
// a TPM.
func publicArea(point *ecdh.PublicKey) []byte {
	b := point.Bytes()
	return tpm2.Marshal(tpmPublic(b[1:1+coordinateBytes], b[1+coordinateBytes:]))
}

// pointOf extracts the public key from a TPM's public area. It fails unless all other fields of the
// area match the template.
func pointOf(public *tpm2.TPMTPublic) (*ecdh.PublicKey, error) {
	unique, err := public.Unique.ECC()
	if err != nil {
		return nil, fmt.Errorf("not an elliptic curve key: %w", err)
	}
	if len(unique.X.Buffer) > coordinateBytes || len(unique.Y.Buffer) > coordinateBytes {
		return nil, errors.New("not a point of P-256")
	}
	// Some TPMs omit leading zeros, so each coordinate is padded on the left.
	encoded := make([]byte, 1+2*coordinateBytes)
	encoded[0] = 4
	copy(encoded[1+coordinateBytes-len(unique.X.Buffer):], unique.X.Buffer)
	copy(encoded[1+2*coordinateBytes-len(unique.Y.Buffer):], unique.Y.Buffer)
	point, err := ecdh.P256().NewPublicKey(encoded)
	if err != nil {
		return nil, fmt.Errorf("not a point of P-256: %w", err)
	}
	if want := tpmPublic(unique.X.Buffer, unique.Y.Buffer); !bytes.Equal(tpm2.Marshal(want), tpm2.Marshal(*public)) {
		return nil, errors.New("attributes or parameters differ from the template")
	}
	return point, nil
}

// tpmIdentity returns the identity of the TPM key with this public key. The operator approves a key
// by its ID, so the ID is a hash of the whole public area (TPMT_PUBLIC), including the key's
// attributes.
func tpmIdentity(point *ecdh.PublicKey) Identity {
	public := publicArea(point)
	sum := sha256.Sum256(public)
	return Identity{ID: "tpm:" + hex.EncodeToString(sum[:]), Public: public}
}

// tpmPointOf returns the public key that another node announced. It checks that the announced
// public area matches the template, that its point is on the curve, and that its hash matches the
// ID. It cannot prove that the private key is in a TPM; the operator confirms that by adding the
// key.
func tpmPointOf(to Identity) (*ecdh.PublicKey, error) {
	public := to.Public
	// The public area ends with the two coordinates, each preceded by a length of two bytes.
	const points = 2 * (2 + coordinateBytes)
	if n := len(publicArea(basePoint())); len(public) != n {
		return nil, fmt.Errorf("%w: %s: public part of %d bytes, expected %d", ErrKEK, to.ID, len(public), n)
	}
	at := public[len(public)-points:]
	x := at[2 : 2+coordinateBytes]
	y := at[4+coordinateBytes:]
	point, err := ecdh.P256().NewPublicKey(append(append([]byte{4}, x...), y...))
	if err != nil {
		return nil, fmt.Errorf("%w: %s: public part: %w", ErrKEK, to.ID, err)
	}
	if want := tpmIdentity(point); want.ID != to.ID || !bytes.Equal(want.Public, public) {
		return nil, fmt.Errorf("%w: %s: public part does not match the key ID or the template", ErrKEK, to.ID)
	}
	return point, nil
}

// basePoint returns the generator of P-256. It serves as a sample point to compute the length of a
// public area.
func basePoint() *ecdh.PublicKey {
	one := make([]byte, coordinateBytes)
	one[coordinateBytes-1] = 1
	key, err := ecdh.P256().NewPrivateKey(one)
	if err != nil {
		panic(err) // This cannot happen, because 1 is a valid scalar of P-256.
	}
	return key.PublicKey()
}

func tpmInfo(id string) []byte { return encodeAdditionalData("keysteward tpm key-encryption key", id) }

// wrapForTPM encrypts for a TPM key with HPKE (RFC 9180, base mode), using DHKEM(P-256,
// HKDF-SHA256), HKDF-SHA256 and AES-256-GCM.
func wrapForTPM(to Identity, plaintext, additional []byte) ([]byte, error) {
	point, err := tpmPointOf(to)
	if err != nil {
		return nil, err
	}
	public, err := hpke.NewDHKEMPublicKey(point)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrKEK, to.ID, err)
	}
	encapsulated, sender, err := hpke.NewSender(public, hpke.HKDFSHA256(), hpke.AES256GCM(), tpmInfo(to.ID))
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrKEK, to.ID, err)
	}
	sealed, err := sender.Seal(additional, plaintext)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrKEK, to.ID, err)
	}
	return append(append([]byte{tpmWrapVersion}, encapsulated...), sealed...), nil
}
