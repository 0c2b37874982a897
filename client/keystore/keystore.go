package keystore

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

const (
	version = 4
	// maxKeystoreSize bounds a keystore in bytes. A keystore takes about a kilobyte.
	maxKeystoreSize = 64 << 10
	secretLength    = 32
)

// Keystore is one encrypted key in the format of EIP-2335, version 4.
type Keystore struct {
	Crypto      Crypto `json:"crypto"`
	Description string `json:"description"`
	// PublicKey is in hexadecimal without 0x. Decrypt verifies it.
	PublicKey string `json:"pubkey"`
	// Path is the key's EIP-2334 path and may be empty.
	Path    string `json:"path"`
	UUID    string `json:"uuid"`
	Version int    `json:"version"`
}

// Encrypt encrypts a key into a keystore. It reads the salt, the initialization vector and the UUID
// from random.
func Encrypt(secret *validator.SecretKey, password Password, kdf KDF, path string, random io.Reader) (Keystore, error) {
	params, err := standardParams(kdf)
	if err != nil {
		return Keystore{}, err
	}
	key, drawn, err := newEncryptionKey(password, kdfModule{Function: kdf, Params: params}, random, 1)
	if err != nil {
		return Keystore{}, err
	}
	defer key.zero()
	return key.encryptSecret(Key{Secret: secret, Path: path}, drawn[0])
}

func (k encryptionKey) encryptSecret(key Key, drawn randomness) (Keystore, error) {
	public := key.publicKey()
	plaintext := key.Secret.Bytes()
	defer clear(plaintext)
	keystore, err := k.encrypt(plaintext, drawn)
	if err != nil {
		return Keystore{}, fmt.Errorf("encrypt key %s: %w", public, err)
	}
	keystore.PublicKey = hex.EncodeToString(public[:])
	keystore.Path = key.Path
	return keystore, nil
}

// Decrypt returns the secret of a keystore. Errors wrap ErrPassword, ErrKeystore or
// ErrPublicKeyMismatch.
func Decrypt(keystore Keystore, password Password) (*validator.SecretKey, error) {
	return decrypt(keystore, password, kdfModule.derive)
}

func decrypt(keystore Keystore, password Password, derive deriveFunc) (*validator.SecretKey, error) {
	if keystore.Version != version {
		return nil, fmt.Errorf("%w: version %d, expected %d", ErrKeystore, keystore.Version, version)
	}
	if len(keystore.Crypto.Cipher.Message) != 2*secretLength {
		return nil, fmt.Errorf("%w: ciphertext: expected %d bytes", ErrKeystore, secretLength)
	}
	plaintext, err := keystore.Crypto.decryptBytes(password, derive)
	if err != nil {
		return nil, err
	}
	defer clear(plaintext)
	secret, err := validator.SecretKeyFromBytes(plaintext)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKeystore, err)
	}
	if keystore.PublicKey == "" {
		// The public key is optional in EIP-2335.
		return secret, nil
	}
	named, err := validator.ParsePublicKey(keystore.PublicKey)
	if err != nil {
		secret.Zero()
		return nil, fmt.Errorf("%w: pubkey: %w", ErrKeystore, validator.ErrPublicKey)
	}
	if derived := secret.PublicKey(); derived != named {
		secret.Zero()
		return nil, fmt.Errorf(
			"%w: the file's pubkey is %s, but its secret belongs to %s",
			ErrPublicKeyMismatch,
			named,
			derived,
		)
	}
	return secret, nil
}

// Parse reads a keystore from JSON. It ignores unknown fields, because validator clients add their
// own. Decrypt checks the required fields.
func Parse(raw []byte) (Keystore, error) {
	if len(raw) > maxKeystoreSize {
		return Keystore{}, fmt.Errorf("%w: %d bytes, expected at most %d", ErrKeystore, len(raw), maxKeystoreSize)
	}
	var keystore Keystore
	if err := json.Unmarshal(raw, &keystore); err != nil {
		return Keystore{}, fmt.Errorf("%w: %w", ErrKeystore, textfile.JSONError(err, raw))
	}
	if keystore.Version != version {
		return Keystore{}, fmt.Errorf("%w: version %d, expected %d", ErrKeystore, keystore.Version, version)
	}
	return keystore, nil
}
