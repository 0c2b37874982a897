// Package remotekeys writes the configuration with which a validator client uses its keys
// through the remote signer.
//
// The folder must have no keystores: a volume can outlive its pod, and a validator client would
// sign with them although the keys may be with another pod by now. Files are replaced atomically.
// A repeat with the same keys gives the same files, and other keys disappear from them. Whatever else the
// operator or the client has set in them stays.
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
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// ErrKeystores is wrapped when the folder has keystores.
var ErrKeystores = errors.New("the folder has keystores")

// configFile has the options of clients that read no file with keys.
const configFile = clientconfig.RemoteSignerFile

// encoders return the content of files, by name below the destination. before is the folder,
// for settings that stay.
var encoders = map[keystore.Layout]func(before, url string, keys []validator.PublicKey) (map[string][]byte, error){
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
		"stop the validator that uses them, move the folder away, then repeat the command", ErrKeystores, files[0], len(files))
}

// Write makes the files of the layout in dir name exactly these keys, and the signer's URL.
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
		if err := atomicfile.Write(path, content); err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
	}
	return removeOthers(dir, files)
}

// removeOthers removes Nimbus' files of keys that are not in files.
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
		_ = os.Remove(filepath.Dir(path)) // unless the client keeps other files there
	}
	return nil
}
