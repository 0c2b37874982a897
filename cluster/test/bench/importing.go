package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

var errImport = errors.New("some keys were not imported")

// measureImport measures the import of PBKDF2 keystores with one password: with a salt for each,
// and with one salt for all. Creating them takes about as long and is not measured.
func (c *localCluster) measureImport(ctx context.Context, keys int) ([]figure, error) {
	separate := filepath.Join(c.Dir, "import")
	shared := filepath.Join(c.Dir, "import-one-salt")
	if err := errors.Join(makeKeystores(ctx, separate, keys), makeKeystoresWithOneSalt(ctx, shared, keys)); err != nil {
		return nil, err
	}
	slow, err := c.timeImport(ctx, keys, separate, "--password-file", filepath.Join(separate, "password"))
	if err != nil {
		return nil, err
	}
	fast, err := c.timeImport(ctx, keys, shared)
	if err != nil {
		return nil, err
	}
	fast.Name += " with one salt"
	return []figure{slow, fast}, nil
}

func (c *localCluster) timeImport(ctx context.Context, keys int, args ...string) (figure, error) {
	out, took, err := c.keysteward(ctx, append([]string{"keys", "import", "-o", "json"}, args...)...)
	if err != nil {
		return figure{}, err
	}
	if n := bytes.Count(out, []byte(`"result": "imported"`)); n != keys {
		return figure{}, fmt.Errorf("keysteward keys import: %w: %d keys of %d", errImport, n, keys)
	}
	return figure{
		Name:  fmt.Sprintf("keysteward keys import, %d PBKDF2 keystores", keys),
		Unit:  "s",
		Value: took.Seconds(),
		Runs:  1,
	}, nil
}

// makeKeystoresWithOneSalt writes random keys as keysteward keys export does.
func makeKeystoresWithOneSalt(ctx context.Context, dir string, count int) (err error) {
	keys := make([]keystore.Key, count)
	for i := range keys {
		var raw [32]byte
		_, _ = rand.Read(raw[1:]) // The leading zero keeps the number below the group order.
		keys[i].Secret, err = validator.SecretKeyFromBytes(raw[:])
		if err != nil {
			return fmt.Errorf("keystore %d: %w", i, err)
		}
	}
	_, err = keystore.Write(ctx, dir, keystore.Lighthouse, keys, keystore.Options{})
	return err
}

// makeKeystores writes keystores for keys of another seed than the cluster's, each with its own
// salt.
func makeKeystores(ctx context.Context, dir string, keys int) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("keystores: %w", err)
	}
	text := []byte("a password of the benchmark")
	if err := os.WriteFile(filepath.Join(dir, "password"), text, 0o600); err != nil {
		return fmt.Errorf("keystores: %w", err)
	}
	seed, err := validator.SeedFromBytes(bytes.Repeat([]byte{0xc0}, 64))
	if err != nil {
		return fmt.Errorf("keystores: %w", err)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(runtime.GOMAXPROCS(0))
	for i := range keys {
		g.Go(func() error {
			if err := ctx.Err(); err != nil {
				return fmt.Errorf("keystores: %w", err)
			}
			return makeKeystore(dir, seed, uint64(i), text) //nolint:gosec // an index
		})
	}
	return g.Wait()
}

func makeKeystore(dir string, seed *validator.Seed, index uint64, text []byte) error {
	secret, err := seed.SigningKey(index)
	if err != nil {
		return fmt.Errorf("keystore %d: %w", index, err)
	}
	password, err := keystore.NewPassword(text)
	if err != nil {
		return fmt.Errorf("keystore %d: %w", index, err)
	}
	k, err := keystore.Encrypt(secret, password, keystore.PBKDF2, validator.SigningPath(index), rand.Reader)
	if err != nil {
		return fmt.Errorf("keystore %d: %w", index, err)
	}
	raw, err := json.Marshal(k)
	if err != nil {
		return fmt.Errorf("keystore %d: %w", index, err)
	}
	if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("keystore-%d.json", index)), raw, 0o600); err != nil {
		return fmt.Errorf("keystore %d: %w", index, err)
	}
	return nil
}
