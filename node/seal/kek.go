package seal

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// KeySize is the length in bytes of all keys (AES-256).
const KeySize = 32

// KEK is a key-encryption key, which wraps the root key. Its methods may be slow, because the key
// can be in another process or on another machine. They stop waiting when the context ends.
type KEK interface {
	// Check returns nil if the key is available, and otherwise an error that says why it is not.
	Check(ctx context.Context) error
	// Identify returns the key's identity in a cluster. The error wraps [ErrKEK] and says
	// why the key is unavailable.
	Identify(ctx context.Context, clusterID string) (Identity, error)
	// Wrap encrypts a cluster's root key with this additional data.
	Wrap(ctx context.Context, clusterID string, plaintext, additional []byte) ([]byte, error)
	// Unwrap decrypts the result of Wrap. The error wraps [ErrOpen] if the key is wrong or the data
	// was modified, and [ErrKEK] if the key is unavailable.
	Unwrap(ctx context.Context, clusterID string, wrapped, additional []byte) ([]byte, error)
}

// Identity identifies a key-encryption key without revealing it.
type Identity struct {
	// ID consists of the kind, a colon and hex digits, as in "file:0123456789abcdef". The keyring
	// lists the IDs of the keys that wrap its root key.
	ID string
	// Public is the public half of an asymmetric key. Other nodes use it to wrap the root key
	// ([WrapFor]). It is nil for a symmetric key.
	Public []byte
	// Version changes when the key is rotated but keeps its ID, as happens in a key management
	// service. The root key is then wrapped again.
	Version string
}

// Kind returns the part of the ID before the colon.
func (i Identity) Kind() string {
	kind, _, _ := strings.Cut(i.ID, ":")
	return kind
}

// ErrKEK says that a key-encryption key is missing, unreadable or invalid.
var ErrKEK = errors.New("key-encryption key")

// joinOnOneLine combines the non-nil errors into one. Unlike errors.Join, it keeps the text on one
// line for the log.
func joinOnOneLine(failures []error) (all error) {
	for _, err := range failures {
		switch {
		case all == nil:
			all = err
		case err != nil:
			all = fmt.Errorf("%w; %w", all, err)
		}
	}
	return all
}

// ErrNotWrapped says that the keyring has no copy of the root key that this key-encryption key can
// decrypt.
var ErrNotWrapped = errors.New("key-encryption key cannot decrypt the keyring")

// kinds maps each kind of key-encryption key to its constructor, which receives the text after
// "KIND:".
var kinds = map[string]func(rest string) (KEK, error){
	"file":       newFile,
	"passphrase": newPassphrase,
	"tpm":        newTPM,
	"kms":        newKMS,
}

// ParseKEK parses a description of the form KIND:LOCATION. It does not access the location, so a
// missing file is not an error. Errors do not repeat the description, which may be the key itself.
func ParseKEK(description string) (KEK, error) {
	kind, rest, _ := strings.Cut(description, ":")
	parse := kinds[kind]
	if parse == nil || rest == "" {
		return nil, fmt.Errorf("%w: expected file:/PATH, passphrase:/PATH, tpm:DEVICE or kms:unix:///PATH", ErrKEK)
	}
	return parse(rest)
}

// WrapFor encrypts a root key with the public part of a key-encryption key. Only TPM keys have a
// public part.
func WrapFor(to Identity, plaintext, additional []byte) ([]byte, error) {
	if to.Kind() == "tpm" {
		return wrapForTPM(to, plaintext, additional)
	}
	return nil, fmt.Errorf("%w: %s has no public key", ErrKEK, to.ID)
}
