package keystore

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"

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

// encryptBytes encrypts a plaintext of any length.
func encryptBytes(plaintext []byte, password Password, kdf kdfModule, iv [aes.BlockSize]byte) (Crypto, error) {
	if password.given() && password.empty() {
		return Crypto{}, ErrEmptyPassword
	}
	text := password.normalized()
	defer clear(text)
	key, err := kdf.derive(text)
	if err != nil {
		return Crypto{}, err
	}
	defer clear(key)
	ciphertext, err := stream(key, iv[:], plaintext)
	if err != nil {
		return Crypto{}, err
	}
	return Crypto{
		KDF:      kdf,
		Checksum: checksumModule{Function: checksumFunction, Message: hex.EncodeToString(checksum(key, ciphertext))},
		Cipher: cipherModule{
			Function: cipherFunction,
			Params:   cipherParams{IV: hex.EncodeToString(iv[:])},
			Message:  hex.EncodeToString(ciphertext),
		},
	}, nil
}

// decryptBytes decrypts the ciphertext in c with the password. It validates the fields before the expensive key derivation.
// The error is ErrPassword if the checksum does not match.
func (c Crypto) decryptBytes(password Password) ([]byte, error) {
	if c.Checksum.Function != checksumFunction || c.Cipher.Function != cipherFunction {
		return nil, fmt.Errorf("%w: unknown functions: expected %s and %s", ErrKeystore, checksumFunction, cipherFunction)
	}
	want, err := hex.DecodeString(c.Checksum.Message)
	if err != nil || len(want) != checksumLength {
		return nil, fmt.Errorf("%w: checksum: expected %d bytes in hexadecimal", ErrKeystore, checksumLength)
	}
	iv, err := hex.DecodeString(c.Cipher.Params.IV)
	if err != nil || len(iv) != aes.BlockSize {
		return nil, fmt.Errorf("%w: initialization vector: expected %d bytes in hexadecimal", ErrKeystore, aes.BlockSize)
	}
	ciphertext, err := hex.DecodeString(c.Cipher.Message)
	if err != nil {
		return nil, fmt.Errorf("%w: ciphertext: expected hexadecimal digits", ErrKeystore)
	}
	spellings := password.spellings()
	defer textfile.Clear(spellings)
	for _, spelling := range spellings {
		key, err := c.KDF.derive(spelling)
		if err != nil {
			return nil, err
		}
		defer clear(key)
		if subtle.ConstantTimeCompare(want, checksum(key, ciphertext)) == 1 {
			return stream(key, iv, ciphertext)
		}
	}
	if password.empty() {
		return nil, fmt.Errorf("%w: %w", ErrPassword, ErrEmptyPassword)
	}
	return nil, ErrPassword
}

// checksum returns the SHA-256 hash of the second half of the derived key, followed by the ciphertext. A matching checksum
// shows that the password is correct.
func checksum(key, ciphertext []byte) []byte {
	hash := sha256.New()
	hash.Write(key[16:32])
	hash.Write(ciphertext)
	return hash.Sum(nil)
}

// stream encrypts or decrypts with AES-128 in counter mode.
func stream(key, iv, in []byte) ([]byte, error) {
	block, err := aes.NewCipher(key[:16])
	if err != nil {
		return nil, fmt.Errorf("set up %s: %w", cipherFunction, err)
	}
	out := make([]byte, len(in))
	cipher.NewCTR(block, iv).XORKeyStream(out, in)
	return out, nil
}
