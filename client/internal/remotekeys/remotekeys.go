// Package remotekeys writes the configuration that makes a validator client sign through the remote
// signer.
//
// The folder must not contain keystores. A volume can outlive its pod, and a validator client would
// sign with those keystores although another pod may hold the keys by now.
//
// Files are replaced atomically, and writing the same keys again gives the same files. Keys that
// are not passed to [Write] are removed from the files. Settings that the operator or the client
// has added to the files are kept.
package remotekeys

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/keysteward/keysteward/client/internal/clientconfig"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// ErrKeystores is wrapped when the folder has keystores.
var ErrKeystores = errors.New("the folder has keystores")

// configFile is the configuration file for clients that take the list of keys as an option.
const configFile = clientconfig.RemoteSignerFile

// encoders has a function for each validator client's folder layout. The function returns the
// content of the files to write, keyed by their paths relative to dir. It reads the existing files
// to keep their settings.
var encoders = map[keystore.Layout]func(dir, url string, keys []validator.PublicKey) (map[string][]byte, error){
	keystore.Lighthouse: lighthouse,
	keystore.Nimbus:     nimbus,
	keystore.Teku:       tekuAndPrysm.encode,
	keystore.Prysm:      tekuAndPrysm.encode,
	keystore.Lodestar:   lodestar.encode,
}

// Check returns an error that wraps [ErrKeystores] if a validator client could find keystores in
// the folder.
func Check(dir string) error {
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	found, skipped, err := keystore.Search(dir)
	if err != nil {
		return err
	}
	var files []string
	for _, one := range found {
		files = append(files, one.File)
	}
	for _, one := range skipped {
		if one.Damaged {
			files = append(files, one.File)
		}
	}
	local, err := hasLocalDefinitions(dir)
	if err != nil {
		return err
	}
	if local {
		files = append(files, filepath.Join(dir, lighthouseFile))
	}
	if _, err := os.Lstat(filepath.Join(dir, keystore.ManifestFile)); err == nil && len(files) == 0 {
		files = append(files, filepath.Join(dir, keystore.ManifestFile))
	}
	if len(files) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s (%d in all): another pod may use these keys, so they must NOT sign any more: "+
		"stop the validator that uses them, move the folder away, then repeat the command",
		ErrKeystores, files[0], len(files))
}

// Write writes the files of the layout into dir, so that they list exactly these keys with the
// signer's URL.
func Write(dir string, layout keystore.Layout, url string, keys []validator.PublicKey) error {
	encode := encoders[layout]
	if encode == nil {
		return fmt.Errorf("no configuration for the remote signer in the layout %q", layout)
	}
	if err := Check(dir); err != nil {
		return err
	}
	keys = slices.Clone(keys)
	slices.SortFunc(keys, func(a, b validator.PublicKey) int { return slices.Compare(a[:], b[:]) })
	files, err := encode(dir, url, keys)
	if err != nil {
		return err
	}
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return fmt.Errorf("create folder: %w", err)
		}
		if _, err := clientconfig.WriteChanged(path, content); err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
	}
	return removeOthers(dir, files)
}

// removeOthers removes the remote keystores of Nimbus that are not among the given files.
func removeOthers(dir string, files map[string][]byte) error {
	found, err := filepath.Glob(filepath.Join(dir, nimbusFolder, "0x*", nimbusFile))
	if err != nil {
		return fmt.Errorf("search for remote keystores: %w", err)
	}
	for _, path := range found {
		name, err := filepath.Rel(dir, path)
		if _, wanted := files[name]; wanted && err == nil {
			continue
		}
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove a key that is no longer assigned: %w", err)
		}
		// Removing the folder fails, as intended, if the client keeps other files in it.
		_ = os.Remove(filepath.Dir(path))
	}
	return nil
}
