package keystore

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/keysteward/keysteward/node/textfile"
)

// Unlike reports whether any keystore in dir uses a KDF other than kdf, and whether any uses a
// password other than the given one. Pass an empty kdf or a zero Password to skip that comparison.
// dir must have been created by Write. Unlike decrypts nothing, and returns the same errors as
// Read.
func Unlike(dir string, kdf KDF, password Password) (otherKDF, otherPassword bool, err error) {
	m, err := readManifest(dir)
	if err != nil {
		return false, false, fmt.Errorf("read folder %s: %w", dir, err)
	}
	if m == nil {
		return false, false, fmt.Errorf("%w: %s", ErrIncomplete, dir)
	}
	for name := range m.Files {
		full := filepath.Join(dir, filepath.FromSlash(name))
		switch {
		case m.Layout.isPassword(name) && password.isSet():
			var same bool
			same, err = hasPassword(full, password)
			otherPassword = otherPassword || !same
		case !m.Layout.isPassword(name) && name != prysmOptions && kdf != "":
			var has KDF
			has, err = kdfOf(full)
			rewrittenWallet := m.Layout == Prysm && kdf == Fast && has == PBKDF2
			otherKDF = otherKDF || (has != kdf && !rewrittenWallet)
		}
		if err != nil {
			return false, false, fmt.Errorf("read folder %s: %w", dir, err)
		}
	}
	return otherKDF, otherPassword, nil
}

func hasPassword(name string, want Password) (bool, error) {
	has, err := readPassword(name)
	if err != nil {
		return false, err
	}
	defer has.Zero()
	a := has.Reveal()
	b := want.Reveal()
	defer clear(a)
	defer clear(b)
	return bytes.Equal(a, b), nil
}

func kdfOf(name string) (KDF, error) {
	raw, err := os.ReadFile(name)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrIncomplete, err)
	}
	// This struct fits both a keystore and a Prysm wallet.
	var file struct {
		Crypto Crypto `json:"crypto"`
	}
	if err := json.Unmarshal(raw, &file); err != nil {
		return "", fmt.Errorf("%w: %w", ErrKeystore, textfile.JSONError(err, raw))
	}
	return file.Crypto.KDF.kind(), nil
}
