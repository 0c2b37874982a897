package keystore

import (
	"fmt"
	"io"
)

// Messages encrypts and decrypts arbitrary bytes with one password, in the format of EIP-2335, with
// PBKDF2 and with an empty public key and path. Lido's ejector reads signed exits in this form.
//
// All messages that it encrypts share a random salt, and it derives the key of each salt once. It
// is not safe for concurrent use.
type Messages struct {
	password Password
	random   io.Reader
	// key is derived for the first message that is encrypted.
	key     *encryptionKey
	used    usedCounters
	derived derivations
}

// NewMessages returns a Messages that is valid until the password is zeroed. Only Encrypt reads
// from random. Call Zero after use.
func NewMessages(password Password, random io.Reader) *Messages {
	return &Messages{password: password, random: random}
}

// Encrypt encrypts a message with a random initialization vector of its own. It fails if the
// counter range overlaps that of an earlier message.
func (m *Messages) Encrypt(message []byte) (Keystore, error) {
	if m.key == nil {
		params, err := standardParams(PBKDF2)
		if err != nil {
			return Keystore{}, err
		}
		key, _, err := newEncryptionKey(m.password, kdfModule{Function: PBKDF2, Params: params}, m.random, 0)
		if err != nil {
			return Keystore{}, err
		}
		m.key = &key
		m.used = usedCounters{}
	}
	drawn, err := drawKeystoreRandomness(m.random)
	if err != nil {
		return Keystore{}, fmt.Errorf("generate random bytes for a keystore: %w", err)
	}
	if !m.used.claim(drawn, len(message)) {
		return Keystore{}, errCounterOverlap
	}
	return m.key.encrypt(message, drawn)
}

// Decrypt decrypts a message with any salt. Errors wrap ErrPassword or ErrKeystore.
func (m *Messages) Decrypt(keystore Keystore) ([]byte, error) {
	return keystore.Crypto.decryptBytes(m.password, m.derived.derive)
}

// Zero clears the derived keys, but not the password.
func (m *Messages) Zero() {
	if m.key != nil {
		m.key.zero()
		m.key = nil
	}
	m.derived.zero()
}

// EncryptMessage is [Messages.Encrypt] for one message, with a salt of its own.
func EncryptMessage(message []byte, password Password, random io.Reader) (Keystore, error) {
	m := NewMessages(password, random)
	defer m.Zero()
	return m.Encrypt(message)
}

// DecryptMessage is [Messages.Decrypt] for one message.
func DecryptMessage(keystore Keystore, password Password) ([]byte, error) {
	m := NewMessages(password, nil)
	defer m.Zero()
	return m.Decrypt(keystore)
}
