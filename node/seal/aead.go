package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrOpen says that decryption failed: the key is wrong, the ciphertext belongs to another record,
// or the data was modified.
var ErrOpen = errors.New("cannot decrypt")

// encrypt encrypts with AES-256-GCM and a random 96-bit nonce, which is safe for 2^32 messages with
// one key.
func encrypt(key, plaintext, additional []byte) ([]byte, error) {
	aead, err := newAEAD(key)
	if err != nil {
		return nil, err
	}
	return aead.Seal(nil, nil, plaintext, additional), nil //nolint:gosec // the cipher generates the nonce
}

func decrypt(key, ciphertext, additional []byte) ([]byte, error) {
	aead, err := newAEAD(key)
	if err != nil {
		return nil, err
	}
	plaintext, err := aead.Open(nil, nil, ciphertext, additional)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOpen, err)
	}
	return plaintext, nil
}

func newAEAD(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("cipher: %w", err)
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, fmt.Errorf("cipher: %w", err)
	}
	return aead, nil
}

// encodeAdditionalData encodes the additional authenticated data that binds a ciphertext to its
// context. Each part is preceded by its length, so that different lists of parts never have the
// same encoding.
func encodeAdditionalData(parts ...string) []byte {
	var b []byte
	for _, p := range parts {
		b = binary.BigEndian.AppendUint32(b, uint32(len(p))) //nolint:gosec // names are far below 4 GiB
		b = append(b, p...)
	}
	return b
}
