package keystore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"

	"github.com/keysteward/keysteward/client/internal/clientconfig"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// ofManifest returns the keys that are in the manifest.
func (h held) ofManifest(keys []validator.PublicKey) []validator.PublicKey {
	var listed []validator.PublicKey
	for _, key := range keys {
		if h.keys[key] && !slices.Contains(listed, key) {
			listed = append(listed, key)
		}
	}
	return listed
}

// staying returns the ended keys that remain in the folder.
func (h held) staying(layout Layout, ended []validator.PublicKey, written bool) []validator.PublicKey {
	if layout == Prysm && written {
		return nil
	}
	return h.ofManifest(ended)
}

// takeOut removes the files of revoked keys, then updates the manifest. If a run is killed in
// between, the manifest lists them as damaged, and the next run removes them again. It is not
// for Prysm, whose wallet is rewritten.
func (f *folder) takeOut(ctx context.Context, layout Layout, revoked []validator.PublicKey, found held, random io.Reader) error {
	next := *found.manifest
	next.Files = map[string]string{}
	for name, sum := range found.manifest.Files {
		next.Files[name] = sum
	}
	for _, key := range revoked {
		for _, name := range []string{schemes[layout].keystorePath(key), schemes[layout].passwordPath(key)} {
			if err := f.removeFile(name); err != nil {
				return fmt.Errorf("remove key %s: %w", key, err)
			}
			delete(next.Files, name)
		}
	}
	next.Revoked = append(slices.Clone(next.Revoked), revoked...)
	next.PublicKeys = slices.DeleteFunc(slices.Clone(next.PublicKeys), func(k validator.PublicKey) bool { return slices.Contains(revoked, k) })
	encoded, err := next.encode()
	if err != nil {
		return err
	}
	return f.exchange(ctx, layout, nil, encoded, random)
}

// pruneDefinitions removes keys that have lost their keystores from Lighthouse's list of validators: it never does so
// itself, and does not start with them. Every run does this, because an earlier one can have been killed before.
func (f *folder) pruneDefinitions(found held, wanted []Key, ended []validator.PublicKey) error {
	if found.manifest == nil {
		return nil
	}
	gone := map[validator.PublicKey]bool{}
	for _, key := range slices.Concat(found.manifest.Revoked, ended) {
		if !found.keys[key] || found.broken(Lighthouse, key) {
			gone[key] = true
		}
	}
	for _, key := range wanted { // a retired key can return
		delete(gone, key.name())
	}
	if len(gone) == 0 {
		return nil
	}
	file, all, err := clientconfig.ReadDefinitions(f.path)
	if err != nil {
		return err
	}
	file.Root.Content = nil
	for _, d := range all {
		if !gone[d.PublicKey] {
			file.Root.Content = append(file.Root.Content, d.Node)
		}
	}
	if len(file.Root.Content) == len(all) {
		return nil
	}
	data, err := file.Encode()
	if err == nil {
		err = atomicfile.Write(f.at(clientconfig.DefinitionsFile), data)
	}
	if err != nil {
		return fmt.Errorf("remove retired keys from Lighthouse's validators: %w", err)
	}
	return nil
}

// removeFile removes a file, and its folder if that is for one key and empty, and syncs.
func (f *folder) removeFile(name string) error {
	if err := f.disk.remove(f.at(name)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	above := path.Dir(name)
	if _, named := keyIn(above); !named {
		return f.syncIfThere(above)
	}
	if err := f.syncIfThere(above); err != nil {
		return err
	}
	entries, err := os.ReadDir(f.at(above))
	if errors.Is(err, os.ErrNotExist) || err == nil && len(entries) > 0 {
		return nil // already removed, or with other files of a validator client
	}
	if err == nil {
		err = f.disk.remove(f.at(above))
	}
	if err != nil {
		return err
	}
	return f.syncIfThere(path.Dir(above))
}

func (f *folder) syncIfThere(name string) error {
	if err := f.disk.syncFolder(f.at(name)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
