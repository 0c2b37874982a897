package certificate

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
)

// Algorithm is a key algorithm. Its value is the name that the API uses.
type Algorithm string

const (
	// ECDSAP256 is ECDSA with the curve P-256: the default.
	ECDSAP256 Algorithm = "ECDSA-P256"
	// RSA4096 is RSA with 4,096 bits. Generating such a key occupies a core for seconds.
	RSA4096 Algorithm = "RSA-4096"
	// Ed25519 is EdDSA on edwards25519 (RFC 8032).
	Ed25519 Algorithm = "Ed25519"
)

const rsaBits = 4096

var (
	// ErrAlgorithm means that the algorithm is not supported.
	ErrAlgorithm = errors.New("key algorithm must be ECDSA-P256, RSA-4096 or Ed25519")
	// ErrKey means that bytes are not a private key of a supported [Algorithm].
	ErrKey = errors.New("unsupported private key")
	// ErrZeroed means that a key was used after [Key.Zero].
	ErrZeroed = errors.New("the key was cleared from memory")
)

// ParseAlgorithm returns the algorithm with this name, ignoring case. For an empty name it returns
// the default algorithm. The error wraps [ErrAlgorithm].
func ParseAlgorithm(name string) (Algorithm, error) {
	for _, known := range []Algorithm{ECDSAP256, RSA4096, Ed25519} {
		if strings.EqualFold(name, string(known)) {
			return known, nil
		}
	}
	if name == "" {
		return ECDSAP256, nil
	}
	return "", fmt.Errorf("%w, not %.64q", ErrAlgorithm, name)
}

// Key is a private key that is redacted when it is printed. Only the methods PKCS8 and PEM reveal
// it. A Key is safe for concurrent use, except during Zero.
type Key struct {
	// inner is a pointer to a pointer, so that fmt prints an address and not the key: fmt follows
	// only one pointer.
	inner **keyBytes
}

type keyBytes struct {
	pkcs8     []byte // pkcs8 is nil after Zero.
	spki      []byte
	public    crypto.PublicKey
	algorithm Algorithm
}

// GenerateKey generates a key. The error wraps [ErrAlgorithm].
func GenerateKey(algorithm Algorithm) (Key, error) {
	var key crypto.Signer
	var err error
	switch algorithm {
	case ECDSAP256:
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	case RSA4096:
		key, err = rsa.GenerateKey(rand.Reader, rsaBits)
	case Ed25519:
		_, key, err = ed25519.GenerateKey(rand.Reader)
	default:
		return Key{}, fmt.Errorf("%w, not %.64q", ErrAlgorithm, algorithm)
	}
	if err != nil {
		return Key{}, fmt.Errorf("generate %s key: %w", algorithm, err)
	}
	return newKey(key, algorithm)
}

// ParseKey parses a DER-encoded PKCS#8 key (RFC 5958) and returns a copy of it. The error wraps
// [ErrKey] and contains no part of the input.
func ParseKey(pkcs8 []byte) (Key, error) {
	parsed, err := x509.ParsePKCS8PrivateKey(pkcs8)
	if err != nil {
		return Key{}, fmt.Errorf("%w: not PKCS#8", ErrKey)
	}
	switch key := parsed.(type) {
	case *ecdsa.PrivateKey:
		if key.Curve == elliptic.P256() {
			return newKey(key, ECDSAP256)
		}
	case *rsa.PrivateKey:
		if key.N.BitLen() == rsaBits {
			return newKey(key, RSA4096)
		}
	case ed25519.PrivateKey:
		return newKey(key, Ed25519)
	}
	return Key{}, fmt.Errorf("%w: algorithm, curve or length", ErrKey)
}

func newKey(key crypto.Signer, algorithm Algorithm) (Key, error) {
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Key{}, fmt.Errorf("%w: cannot encode it", ErrKey)
	}
	spki, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return Key{}, fmt.Errorf("%w: cannot encode its public key", ErrKey)
	}
	inner := &keyBytes{pkcs8: pkcs8, spki: spki, public: key.Public(), algorithm: algorithm}
	return Key{inner: &inner}, nil
}

// data returns the key's data. For the zero Key, the result is empty.
func (k Key) data() *keyBytes {
	if k.inner == nil {
		return &keyBytes{}
	}
	return *k.inner
}

// Zero overwrites the private key, and can be called repeatedly. The public key is kept. Zero
// cannot overwrite copies that the standard library made.
func (k Key) Zero() {
	data := k.data()
	clear(data.pkcs8)
	data.pkcs8 = nil
}

// Algorithm returns the algorithm of the key.
func (k Key) Algorithm() Algorithm { return k.data().algorithm }

// Public returns the public key.
func (k Key) Public() crypto.PublicKey { return k.data().public }

// SPKI returns a copy of the public key as SubjectPublicKeyInfo, DER (RFC 5280).
func (k Key) SPKI() []byte { return bytes.Clone(k.data().spki) }

// PKCS8 returns a copy of the private key in PKCS#8, DER, which the caller must clear. It returns
// nil after Zero.
func (k Key) PKCS8() []byte { return bytes.Clone(k.data().pkcs8) }

// PEM returns a copy of the private key in PKCS#8, PEM, which the caller must clear. It returns nil
// after Zero.
func (k Key) PEM() []byte {
	if k.data().pkcs8 == nil {
		return nil
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: k.data().pkcs8})
}

// signer parses the private key. The error is [ErrZeroed] after Zero.
func (k Key) signer() (crypto.Signer, error) {
	if k.data().pkcs8 == nil {
		return nil, ErrZeroed
	}
	parsed, err := x509.ParsePKCS8PrivateKey(k.data().pkcs8)
	if err != nil {
		return nil, fmt.Errorf("%w: cannot parse it", ErrKey)
	}
	return parsed.(crypto.Signer), nil // newKey accepts only signers, so the assertion holds.
}

const redacted = "[redacted]"

// String redacts the key.
func (Key) String() string { return redacted }

// Format redacts the key for every verb.
func (Key) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, redacted) }

// LogValue redacts the key.
func (Key) LogValue() slog.Value { return slog.StringValue(redacted) }

// MarshalJSON redacts the key.
func (Key) MarshalJSON() ([]byte, error) { return []byte(`"` + redacted + `"`), nil }
