// Package pqfolder writes a pod's post-quantum keys beside its BLS keystores. A key signs safely
// only with its counter of leaves, so these invariants hold through any crash:
//
//   - A keystore is written after its counter, and the client is told of it last.
//   - No counter or watermark is ever lowered or deleted.
//   - Keystores that the cluster's latest answer lacks are deleted, because another pod may have
//     counted on since.
package pqfolder

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/internal/clientconfig"
	"github.com/keysteward/keysteward/client/internal/diskwork"
	"github.com/keysteward/keysteward/client/internal/interchange"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

// Name is the subfolder with post-quantum keys.
const Name = "post-quantum"

var keysFolder = filepath.Join(Name, "keys")

// otherBytes is the space for a key's small files, and for its part of the client's database.
const otherBytes = 64 << 10

var trees = []leanxmss.Tree{leanxmss.XMSS, leanxmss.VRF}

// Key is a key that the pod has got.
type Key struct {
	*client.MovedPQKey
	// CacheHashes has the SHA-256 of each cache, as 0x and hexadecimal digits.
	CacheHashes map[leanxmss.Tree]string
}

// Folder is the output folder of a pod.
type Folder struct {
	dir    string
	layout layout
}

// layout is what a validator client needs besides keystores and caches.
type layout interface {
	// count makes the client sign only above each key's history.
	count(f Folder, keys []Key, s Settings) error
	// list makes the client load exactly these keys.
	list(f Folder, keys []Key, s Settings) error
}

var layouts = map[keystore.Layout]layout{keystore.Lighthouse: lighthouse{}, keystore.Prysm: prysm{}}

var whyNoLayout = map[keystore.Layout]string{
	keystore.Teku:     "Teku signs only at leaves below the number of slots since Izar",
	keystore.Nimbus:   "Nimbus keeps its counter in a database that takes no import, and chooses a first leaf itself",
	keystore.Lodestar: "no way is known to set Lodestar's counter",
}

// CheckLayout fails for a client whose counter cannot be set.
func CheckLayout(l keystore.Layout) error {
	if layouts[l] == nil {
		return fmt.Errorf("%s, so a new pod could sign at a used leaf, which breaks the key: use Lighthouse or Prysm",
			whyNoLayout[l])
	}
	return nil
}

// At returns the folder. Its files get absolute paths, because a client may run in another one.
func At(dir string, l keystore.Layout) (Folder, error) {
	dir, err := filepath.Abs(dir)
	return Folder{dir, layouts[l]}, err
}

func (f Folder) keysDir() string    { return filepath.Join(f.dir, keysFolder) }
func (f Folder) secretsDir() string { return filepath.Join(f.dir, Name, "secrets") }

func (f Folder) stem(key Key) string { return filepath.Join(f.keysDir(), key.Key.PublicKey.String()) }

func (f Folder) keystoreOf(key Key) string { return f.stem(key) + ".json" }

func (f Folder) passwordOf(key Key) string {
	return filepath.Join(f.secretsDir(), key.Key.PublicKey.String()+".txt")
}

// Settings say how keys are written.
type Settings struct {
	KDF    keystore.KDF
	Random io.Reader
	// Password is zero for a random one, or for the one that a key has in the folder.
	Password keystore.Password
	Proposer clientconfig.Proposer
	// Watermarks is nil if nothing can have been signed.
	Watermarks            *interchange.Watermarks
	GenesisValidatorsRoot [32]byte
}

// KeepOnly deletes the files of all other keys, except their counters. It returns how many
// keystores it has deleted.
func (f Folder) KeepOnly(keys []Key) (deleted int, _ error) {
	if _, err := os.Stat(f.keysDir()); f.layout == nil || errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	present := slices.DeleteFunc(slices.Clone(keys), func(key Key) bool {
		_, err := os.Stat(f.keystoreOf(key))
		return err != nil
	})
	if err := f.layout.list(f, present, Settings{}); err != nil {
		return 0, err
	}
	kept := make(map[string]bool)
	for _, key := range keys {
		kept[key.Key.PublicKey.String()] = true
	}
	for _, dir := range []string{f.keysDir(), f.secretsDir()} {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return deleted, err
		}
		for _, entry := range entries {
			stem, extension, _ := strings.Cut(entry.Name(), ".")
			if kept[stem] {
				continue
			}
			if err := os.Remove(filepath.Join(dir, entry.Name())); err != nil {
				return deleted, err
			}
			if extension == "json" {
				deleted++
			}
		}
	}
	return deleted, atomicfile.SyncFolder(f.keysDir())
}

func (f Folder) hasCache(key Key, tree leanxmss.Tree) bool {
	content, err := os.ReadFile(tree.CacheName(f.stem(key)))
	return err == nil && hashOf(content) == key.CacheHashes[tree]
}

func hashOf(content []byte) string {
	sum := sha256.Sum256(content)
	return "0x" + hex.EncodeToString(sum[:])
}

// CheckSpace fails if the folder, which must exist, has no room for what the keys lack.
func (f Folder) CheckSpace(keys []Key) error {
	const mebibyte = 1 << 20
	needed := 0
	for _, key := range keys {
		for _, tree := range trees {
			if !f.hasCache(key, tree) {
				needed += tree.CacheLength(key.Key.Size) + otherBytes/len(trees)
			}
		}
	}
	free, err := diskwork.FreeBytes(f.dir)
	switch {
	case err != nil:
		return fmt.Errorf("measure the free space of %s: %w", f.dir, err)
	case uint64(needed) > free:
		return fmt.Errorf("%s has %.1f MiB free, but the caches of the pod's post-quantum keys need %.1f MiB: "+
			"enlarge the volume by 13 MiB for each key", f.dir, float64(free)/mebibyte, float64(needed)/mebibyte)
	}
	return nil
}

// Download gets the caches that the folder lacks.
func (f Folder) Download(key Key, get func(leanxmss.Tree) ([]byte, error)) error {
	if _, err := atomicfile.MakeFolder(f.keysDir()); err != nil {
		return err
	}
	for _, tree := range trees {
		if f.hasCache(key, tree) {
			continue
		}
		content, err := get(tree)
		if err != nil {
			return err
		}
		if hashOf(content) != key.CacheHashes[tree] {
			return fmt.Errorf("%w: the %s cache of key %s has another hash", client.ErrAnswer, tree, key.Key.PublicKey)
		}
		name := tree.CacheName(f.stem(key))
		_ = os.Remove(name) // The volume may have no room for both.
		if err := atomicfile.Write(name, content); err != nil {
			return err
		}
	}
	return nil
}

// Write adds the counters and keystores of keys whose caches are downloaded.
func (f Folder) Write(ctx context.Context, keys []Key, s Settings) error {
	for _, dir := range []string{f.keysDir(), f.secretsDir()} {
		if _, err := atomicfile.MakeFolder(dir); err != nil {
			return err
		}
	}
	if err := f.layout.count(f, keys, s); err != nil {
		return err
	}
	for _, key := range keys {
		if err := ctx.Err(); err != nil {
			return err
		}
		err := WriteKeystore(f.keystoreOf(key), f.passwordOf(key), key.MovedPQKey, s)
		if err != nil {
			return fmt.Errorf("write post-quantum key %s: %w", key.Key.PublicKey, err)
		}
	}
	return f.layout.list(f, keys, s)
}

// WriteKeystore writes a key's password and then its keystore.
func WriteKeystore(name, passwordName string, key *client.MovedPQKey, s Settings) error {
	password, err := s.passwordFor(passwordName)
	if err != nil {
		return err
	}
	defer password.Zero()
	kdf := s.KDF
	if kdf == keystore.Fast { // ERC-8519 has no such parameters.
		kdf = keystore.PBKDF2
	}
	encrypted, err := keystore.EncryptPostQuantum(key.Seed, key.Key, key.ChainID, key.Path, password, kdf, s.Random)
	if err != nil {
		return err
	}
	content, err := json.Marshal(encrypted)
	if err != nil {
		return err
	}
	text := password.Reveal()
	defer clear(text)
	if err := atomicfile.Write(passwordName, text); err != nil {
		return err
	}
	return atomicfile.Write(name, content)
}

// passwordFor returns a copy of the chosen password, or else that of an earlier run or a random one.
func (s Settings) passwordFor(name string) (keystore.Password, error) {
	if chosen := s.Password.Reveal(); chosen != nil {
		defer clear(chosen)
		return keystore.NewPassword(chosen)
	}
	if earlier, err := keystore.ReadPassword(name); err == nil {
		return earlier, nil
	}
	return keystore.RandomPassword(s.Random)
}
