package keystore

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"io"

	"github.com/keysteward/keysteward/node/textfile"
)

const (
	checksumFunction = "sha256"
	cipherFunction   = "aes-128-ctr"
	checksumLength   = sha256.Size
)

// Crypto is the crypto object of EIP-2335.
type Crypto struct {
	KDF      kdfModule      `json:"kdf"`
	Checksum checksumModule `json:"checksum"`
	Cipher   cipherModule   `json:"cipher"`
}

type checksumModule struct {
	Function string   `json:"function"`
	Params   struct{} `json:"params"`
	Message  string   `json:"message"`
}

type cipherModule struct {
	Function string       `json:"function"`
	Params   cipherParams `json:"params"`
	Message  string       `json:"message"`
}

type cipherParams struct {
	IV string `json:"iv"`
}

// suite is what differs between the encryption of EIP-2335 and that of ERC-8519.
type suite struct {
	cipher string
	// covered returns what the checksum covers, besides the second half of the derived key.
	covered func(iv, ciphertext []byte) []byte
}

var eip2335 = suite{cipherFunction, func(_, ciphertext []byte) []byte { return ciphertext }}

// encryptionKey is a key that was derived from a password, with the parameters that derive it
// again.
type encryptionKey struct {
	kdf     kdfModule
	derived []byte
}

// newEncryptionKey derives a key with a new salt, and draws the random values for the n files that
// it may encrypt. If n is more than 1, each plaintext must be one secret key. The caller zeroes the
// key.
func newEncryptionKey(password Password, kdf kdfModule, random io.Reader, n int) (encryptionKey, []randomness, error) {
	if password.isSet() && password.empty() {
		return encryptionKey{}, nil, ErrEmptyPassword
	}
	salt, drawn, err := drawRandomness(random, n)
	if err != nil {
		return encryptionKey{}, nil, err
	}
	kdf.Params.Salt = salt
	text := password.normalized()
	defer clear(text)
	derived, err := kdf.deriveLength(text, kdf.Params.DKLen)
	return encryptionKey{kdf: kdf, derived: derived}, drawn, err
}

func (k encryptionKey) zero() { clear(k.derived) }

// encrypt returns a keystore without a public key and a path.
func (k encryptionKey) encrypt(plaintext []byte, drawn randomness) (Keystore, error) {
	crypto, err := k.seal(eip2335, plaintext, drawn)
	if err != nil {
		return Keystore{}, err
	}
	return Keystore{Crypto: crypto, UUID: drawn.uuid.String(), Version: version}, nil
}

func (k encryptionKey) seal(s suite, plaintext []byte, drawn randomness) (Crypto, error) {
	ciphertext, err := aesCTR(k.derived, drawn.iv[:], plaintext)
	if err != nil {
		return Crypto{}, err
	}
	return Crypto{
		KDF: k.kdf,
		Checksum: checksumModule{
			Function: checksumFunction,
			Message:  hex.EncodeToString(checksum(k.derived, s.covered(drawn.iv[:], ciphertext))),
		},
		Cipher: cipherModule{
			Function: s.cipher,
			Params:   cipherParams{IV: hex.EncodeToString(drawn.iv[:])},
			Message:  hex.EncodeToString(ciphertext),
		},
	}, nil
}

// encryptBytes encrypts a plaintext of any length, with a salt of its own.
func encryptBytes(plaintext []byte, password Password, kdf kdfModule, random io.Reader) (Keystore, error) {
	key, drawn, err := newEncryptionKey(password, kdf, random, 1)
	if err != nil {
		return Keystore{}, err
	}
	defer key.zero()
	return key.encrypt(plaintext, drawn[0])
}

// decryptBytes decrypts the ciphertext in c with the password. It validates the fields before the
// expensive key derivation. The error is ErrPassword if the checksum does not match.
func (c Crypto) decryptBytes(password Password, derive deriveFunc) ([]byte, error) {
	return c.open(eip2335, password, derive)
}

func (c Crypto) open(s suite, password Password, derive deriveFunc) ([]byte, error) {
	if c.Checksum.Function != checksumFunction || c.Cipher.Function != s.cipher {
		return nil, fmt.Errorf("%w: unknown functions: expected %s and %s",
			ErrKeystore, checksumFunction, s.cipher)
	}
	want, err := hex.DecodeString(c.Checksum.Message)
	if err != nil || len(want) != checksumLength {
		return nil, fmt.Errorf("%w: checksum: expected %d bytes in hexadecimal", ErrKeystore, checksumLength)
	}
	iv, err := hex.DecodeString(c.Cipher.Params.IV)
	if err != nil || len(iv) != aes.BlockSize {
		return nil, fmt.Errorf("%w: initialization vector: expected %d bytes in hexadecimal",
			ErrKeystore, aes.BlockSize)
	}
	ciphertext, err := hex.DecodeString(c.Cipher.Message)
	if err != nil {
		return nil, fmt.Errorf("%w: ciphertext: expected hexadecimal digits", ErrKeystore)
	}
	encodings := password.encodings()
	defer textfile.Clear(encodings)
	for _, encoding := range encodings {
		key, err := derive(c.KDF, encoding)
		if err != nil {
			return nil, err
		}
		defer clear(key)
		if subtle.ConstantTimeCompare(want, checksum(key, s.covered(iv, ciphertext))) == 1 {
			return aesCTR(key, iv, ciphertext)
		}
	}
	if password.empty() {
		return nil, fmt.Errorf("%w: %w", ErrPassword, ErrEmptyPassword)
	}
	return nil, ErrPassword
}

// checksum returns the SHA-256 hash of the second half of the derived key, followed by what
// it covers. A matching checksum shows that the password is correct.
func checksum(key, covered []byte) []byte {
	hash := sha256.New()
	hash.Write(key[len(key)/2:])
	hash.Write(covered)
	return hash.Sum(nil)
}

// aesCTR encrypts or decrypts with AES in counter mode, under the first half of the derived key.
func aesCTR(key, iv, in []byte) ([]byte, error) {
	block, err := aes.NewCipher(key[:len(key)/2])
	if err != nil {
		return nil, fmt.Errorf("set up AES: %w", err)
	}
	out := make([]byte, len(in))
	cipher.NewCTR(block, iv).XORKeyStream(out, in)
	return out, nil
}
