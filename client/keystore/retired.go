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

// listedInManifest returns the given keys that are listed in the manifest.
func (s folderState) listedInManifest(keys []validator.PublicKey) []validator.PublicKey {
	var listed []validator.PublicKey
	for _, key := range keys {
		if s.keys[key] && !slices.Contains(listed, key) {
			listed = append(listed, key)
		}
	}
	return listed
}

// exitedKeysToKeep returns which keys of exited validators remain in the folder. None remain if
// Prysm's wallet is rewritten.
func (s folderState) exitedKeysToKeep(layout Layout, ended []validator.PublicKey, written bool) []validator.PublicKey {
	if layout == Prysm && written {
		return nil
	}
	return s.listedInManifest(ended)
}

// removeRevoked removes the files of revoked keys, then updates the manifest. If a run is killed in
// between, the next run finds the files missing and repeats the removal. This method is not used
// for Prysm, whose wallet is rewritten instead.
func (f *folder) removeRevoked(
	ctx context.Context, layout Layout, revoked []validator.PublicKey, found folderState, random io.Reader,
) error {
	next := *found.manifest
	next.Files = map[string]string{}
	for name, sum := range found.manifest.Files {
		next.Files[name] = sum
	}
	paths := pathsByLayout[layout]
	for _, key := range revoked {
		for _, name := range []string{paths.keystorePath(key), paths.passwordPath(key)} {
			if err := f.removeFile(name); err != nil {
				return fmt.Errorf("remove key %s: %w", key, err)
			}
			delete(next.Files, name)
		}
	}
	next.Revoked = append(slices.Clone(next.Revoked), revoked...)
	next.PublicKeys = slices.DeleteFunc(slices.Clone(next.PublicKeys),
		func(k validator.PublicKey) bool { return slices.Contains(revoked, k) })
	encoded, err := next.encode()
	if err != nil {
		return err
	}
	return f.commit(ctx, layout, nil, encoded, random)
}

// pruneDefinitions cleans up Lighthouse's list of validators: it removes the entries of retired
// keys that no longer have a keystore. Lighthouse never removes such entries itself, and does not
// start while they exist. Every run calls this, because an earlier run may have been killed before
// this step.
func (f *folder) pruneDefinitions(
	found folderState, wanted []Key, ended []validator.PublicKey,
) (pruned bool, err error) {
	if found.manifest == nil {
		return false, nil
	}
	removed := map[validator.PublicKey]bool{}
	for _, key := range slices.Concat(found.manifest.Revoked, ended) {
		if !found.keys[key] || found.isDamaged(Lighthouse, key) {
			removed[key] = true
		}
	}
	// Keep the entries of all keys that are being written now, even if an earlier run treated them
	// as retired.
	for _, key := range wanted {
		delete(removed, key.publicKey())
	}
	if len(removed) == 0 {
		return false, nil
	}
	file, all, err := clientconfig.ReadDefinitions(f.path)
	if err != nil {
		return false, err
	}
	file.Root.Content = nil
	for _, d := range all {
		if !removed[d.PublicKey] {
			file.Root.Content = append(file.Root.Content, d.Node)
		}
	}
	if len(file.Root.Content) == len(all) {
		return false, nil
	}
	data, err := file.Encode()
	if err == nil {
		err = atomicfile.Write(f.pathOf(clientconfig.DefinitionsFile), data)
	}
	if err != nil {
		return false, fmt.Errorf("remove retired keys from Lighthouse's validators: %w", err)
	}
	return true, nil
}

// removeFile removes a file and syncs the change. It also removes the file's folder if the folder
// is named after a key and is now empty.
func (f *folder) removeFile(name string) error {
	if err := f.disk.remove(f.pathOf(name)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	parent := path.Dir(name)
	if _, named := keyIn(parent); !named {
		return f.syncIfExists(parent)
	}
	if err := f.syncIfExists(parent); err != nil {
		return err
	}
	entries, err := os.ReadDir(f.pathOf(parent))
	hasOtherFiles := err == nil && len(entries) > 0
	if errors.Is(err, os.ErrNotExist) || hasOtherFiles {
		// The folder was already removed, or contains other files of a validator client.
		return nil
	}
	if err == nil {
		err = f.disk.remove(f.pathOf(parent))
	}
	if err != nil {
		return err
	}
	return f.syncIfExists(path.Dir(parent))
}

func (f *folder) syncIfExists(name string) error {
	if err := f.disk.syncFolder(f.pathOf(name)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
