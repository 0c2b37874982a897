package keyfolder

import (
	"context"
	"fmt"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/keystore"
)

// LayoutNames returns the values of --layout.
func LayoutNames() []string {
	var names []string
	for _, layout := range keystore.Layouts() {
		names = append(names, string(layout))
	}
	return names
}

// Settings contains the settings for receiving keys and writing their keystores, parsed from the
// flags.
type Settings struct {
	Layout   keystore.Layout
	KDF      keystore.KDF
	KEM      wire.RecipientKem
	Password keystore.Password
}

// ReadPassword reads the password from a file. If file is empty, it returns the zero value, which
// selects a random password.
func ReadPassword(file string) (keystore.Password, error) {
	if file == "" {
		return keystore.Password{}, nil
	}
	password, err := keystore.ReadPassword(file)
	if err != nil {
		return keystore.Password{}, fmt.Errorf("--password-file: %w", err)
	}
	return password, nil
}

// Write writes the keystores to a folder.
func (s Settings) Write(
	ctx context.Context, a *kit.App, dir string, set *client.KeySet, m *kit.Meter,
) (keystore.Result, error) {
	keys := make([]keystore.Key, len(set.Keys))
	for i, key := range set.Keys {
		keys[i] = keystore.Key{Secret: key.Secret, Path: key.Path}
	}
	return keystore.Write(ctx, dir, s.Layout, keys, keystore.Options{
		KDF: s.KDF, Password: s.Password, Rand: a.Random, Ended: set.Retired.Ended, Revoked: set.Retired.Revoked,
		AllowsNoKeys: set.Allocation.AfterIzar,
		Progress:     func(done int) { m.Show("keystores encrypted", done, len(keys)) },
	})
}
