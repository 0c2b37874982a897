package keystore

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/client/keystore/internal/finder"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Found is a keystore, a Prysm wallet or an unencrypted Web3Signer key.
type Found struct {
	// File is the keystore's path. An archive appears in the path as a folder, and FILE#2 means the
	// second entry of FILE.
	File string
	// PasswordFile is the first file whose password is tried. It is empty if there is none.
	PasswordFile string
	// PublicKey is the public key that the keystore states, or zero if it states none. It is not
	// verified until OpenAll.
	PublicKey validator.PublicKey
	// Share means that this is a part of a distributed validator's key, and cannot validate alone.
	Share bool
	// Disabled means that the validator client or signer was configured not to use the key.
	Disabled bool
	// NotLoaded is set if the only cause of Disabled is that Web3Signer would not load this file.
	// It says why. Web3Signer may still load the same key from another file.
	NotLoaded string

	key *finder.Key
}

// Skipped is a file, or an entry in a file, that is not a valid keystore.
type Skipped struct {
	File   string
	Reason string
	// Damaged means that the file may be a damaged keystore.
	Damaged bool
	// Unavailable means that the file refers to keys, or may contain keys, that cannot be read.
	// These keys are in a remote signer, a vault, a missing file or an encrypted archive.
	Unavailable bool
	// SecretsManager means that the file holds no key, but says that a secrets manager has some.
	SecretsManager bool
	// PublicKey is the public key that the entry states, or zero if it states none.
	PublicKey validator.PublicKey
}

// History is a file, or an entry in a file, that looks like a record of signatures, such as
// slashing protection (EIP-3076). It has not been validated.
type History struct {
	// File is a path in the same form as Found.File.
	File string

	source finder.Source
}

// Open returns the raw content, without decoding it.
func (h History) Open() (io.ReadCloser, error) { return h.source.Open() }

// Inventory is the result of [Find]. It accounts for every file that was searched.
type Inventory struct {
	Found     []Found   // Found is sorted by file name.
	Skipped   []Skipped // Skipped is sorted by file name.
	Histories []History

	// These are the files of post-quantum keys: keystores, histories (EIP-8559), and the deposit
	// CLI's files of requests. The last two may lie just outside the searched path.
	PostQuantum   []FoundPostQuantum
	LeafHistories []History
	Registrations []History
}

// Find recognizes keys by their content, and locates their passwords. The path can be a folder, a
// file, an archive or a pipe. Find follows symbolic links, and the paths in the configurations of
// Lighthouse and Web3Signer. It does not keep keystores from disk in memory: OpenAll reads them
// again.
//
// The function progress receives the number of files that were read, and may be nil. The supported
// layouts and the main limits are in docs/validators/moving-validators.md.
func Find(ctx context.Context, path string, progress func(done, total int)) (Inventory, error) {
	if progress == nil {
		progress = func(int, int) {}
	}
	result, err := finder.Find(ctx, path, progress)
	if err != nil {
		return Inventory{}, fmt.Errorf("search %s for keystores: %w", path, err)
	}
	all := Inventory{Found: make([]Found, len(result.Keys)), Skipped: make([]Skipped, len(result.Others))}
	for i, key := range result.Keys {
		all.Found[i] = foundOf(key)
	}
	for _, key := range result.PostQuantum {
		all.PostQuantum = append(all.PostQuantum,
			FoundPostQuantum{File: key.Name, found: foundOf(key.Key), caches: key.Caches})
	}
	for i, other := range result.Others {
		all.Skipped[i] = Skipped{
			File: other.Name, Reason: other.Reason, PublicKey: other.PublicKey,
			Damaged: other.Kind == finder.Damaged, Unavailable: other.Kind == finder.Unavailable,
			SecretsManager: other.Reason == finder.ReasonSecretsManager,
		}
	}
	all.Histories = historiesOf(result.Histories)
	all.LeafHistories = historiesOf(result.LeafHistories)
	all.Registrations = historiesOf(result.Registrations)
	return all, nil
}

func foundOf(key *finder.Key) Found {
	found := Found{
		File:      key.Name,
		PublicKey: key.PublicKey,
		Share:     key.Share,
		Disabled:  key.Disabled || key.NotLoaded != "",
		key:       key,
	}
	if !key.Disabled {
		found.NotLoaded = key.NotLoaded
	}
	if passwords := slices.Concat(key.Configured, key.Nearby); len(passwords) > 0 {
		found.PasswordFile = passwords[0].Name
	}
	return found
}

func historiesOf(sources []finder.Source) (histories []History) {
	for _, source := range sources {
		histories = append(histories, History{File: source.Name, source: source})
	}
	return histories
}

// Search returns the keystores in a folder, and the files that it skipped. A skipped file is listed
// only if it may hold a key, or if its name ends with .json. Use [Find] to search a single file or
// an archive.
func Search(dir string) ([]Found, []Skipped, error) {
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return nil, nil, fmt.Errorf("search for keystores: %s is not a folder", dir)
	}
	all, err := Find(context.Background(), dir, nil)
	for _, history := range slices.Concat(all.Histories, all.LeafHistories, all.Registrations) {
		all.Skipped = append(all.Skipped, Skipped{File: history.File, Reason: "not a keystore"})
	}
	for _, one := range all.PostQuantum {
		all.Skipped = append(all.Skipped, Skipped{File: one.File, Reason: "post-quantum keystore", Unavailable: true})
	}
	slices.SortStableFunc(all.Skipped, func(a, b Skipped) int { return strings.Compare(a.File, b.File) })
	return all.Found, slices.DeleteFunc(all.Skipped, func(s Skipped) bool {
		return !s.Damaged && !s.Unavailable && !strings.EqualFold(filepath.Ext(s.File), ".json")
	}), err
}
