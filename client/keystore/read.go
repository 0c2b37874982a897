package keystore

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Entry is a decrypted key.
type Entry struct {
	// PublicKey is derived from Secret.
	PublicKey validator.PublicKey
	// Secret must be zeroed by the caller.
	Secret *validator.SecretKey
	// Path is the EIP-2334 path in the keystore. It is empty for Prysm, which stores none.
	Path string
	// File is the keystore's file.
	File string
}

// Read decrypts all keys in a folder that Write has written, and returns them sorted by public key.
// The error wraps ErrIncomplete if the manifest is missing, or a key that it lists is missing. It
// can also wrap the errors of Decrypt.
func Read(ctx context.Context, dir string) ([]Entry, error) {
	m, err := readManifest(dir)
	if err != nil {
		return nil, fmt.Errorf("read folder %s: %w", dir, err)
	}
	if m == nil {
		return nil, fmt.Errorf("%w: %s", ErrIncomplete, dir)
	}
	if _, err := ParseLayout(string(m.Layout)); err != nil {
		return nil, fmt.Errorf("read folder %s: %w", dir, err)
	}
	if m.Layout == Prysm {
		return readPrysm(dir, m)
	}
	// The options only determine how many keystores are decrypted in parallel. Assume that the
	// keystores use scrypt, which needs much memory and so limits the number of workers.
	options, err := Options{KDF: Scrypt}.withDefaults()
	if err != nil {
		return nil, err
	}
	var derived derivations
	defer derived.zero()
	entries := make([]Entry, len(m.PublicKeys))
	err = parallel(ctx, len(entries), options, func(i int) error {
		var err error
		entries[i], err = readEntry(dir, pathsByLayout[m.Layout], m.PublicKeys[i], derived.derive)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read folder %s: %w", dir, err)
	}
	return entries, nil
}

func readEntry(dir string, s layoutPaths, key validator.PublicKey, derive deriveFunc) (Entry, error) {
	name := filepath.Join(dir, filepath.FromSlash(s.keystorePath(key)))
	raw, err := os.ReadFile(name)
	if err != nil {
		return Entry{}, fmt.Errorf("%w: %w", ErrIncomplete, err)
	}
	password, err := readPassword(filepath.Join(dir, filepath.FromSlash(s.passwordPath(key))))
	if err != nil {
		return Entry{}, err
	}
	defer password.Zero()
	keystore, err := Parse(raw)
	if err != nil {
		return Entry{}, fmt.Errorf("%s: %w", name, err)
	}
	secret, err := decrypt(keystore, password, derive)
	if err != nil {
		return Entry{}, fmt.Errorf("%s: %w", name, err)
	}
	if derived := secret.PublicKey(); derived != key {
		return Entry{}, fmt.Errorf("%w: %s contains %s", ErrPublicKeyMismatch, name, derived)
	}
	return Entry{PublicKey: key, Secret: secret, Path: keystore.Path, File: name}, nil
}

func readPrysm(dir string, m *manifest) ([]Entry, error) {
	name := filepath.Join(dir, filepath.FromSlash(prysmAccounts))
	raw, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrIncomplete, err)
	}
	password, err := readPassword(filepath.Join(dir, prysmPassword))
	if err != nil {
		return nil, err
	}
	defer password.Zero()
	secrets, err := decryptPrysm(raw, password)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	entries := make([]Entry, len(secrets))
	public := make([]validator.PublicKey, len(secrets))
	for i, secret := range secrets {
		public[i] = secret.PublicKey()
		entries[i] = Entry{PublicKey: public[i], Secret: secret, File: name}
	}
	if !slices.Equal(public, m.PublicKeys) {
		return nil, fmt.Errorf("%w: the keys in %s differ from the manifest", ErrIncomplete, name)
	}
	return entries, nil
}

func readPassword(name string) (Password, error) {
	raw, err := os.ReadFile(name)
	if err != nil {
		return Password{}, fmt.Errorf("%w: %w", ErrIncomplete, err)
	}
	defer clear(raw)
	password, err := NewPassword(raw)
	if err != nil {
		return Password{}, fmt.Errorf("password file %s: %w", name, err)
	}
	return password, nil
}
