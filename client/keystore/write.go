package keystore

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Result counts the keys that Write handled.
type Result struct {
	// Written counts the keys that were written, including those that replaced damaged files.
	Written int
	// Kept counts the keys that were already in the folder.
	Kept int
	// Ended counts the keys of exited validators (Options.Ended) that were left in the folder.
	// Revoked counts the keys that were removed because they must not sign (Options.Revoked).
	Ended, Revoked int
	// Repaired is true if the mode of a file or folder was corrected, or retired keys were removed
	// from Lighthouse's list.
	Repaired bool
}

// Write writes keys to a folder in the layout of a validator client. It writes either all of them
// or none, as the package comment describes. Existing keystores and Prysm's wallet keep their
// password, regardless of the options. The error wraps ErrOccupied if the folder has other content,
// and ErrBusy if another run is in progress.
func Write(ctx context.Context, dir string, layout Layout, keys []Key, options Options) (Result, error) {
	if _, err := ParseLayout(string(layout)); err != nil {
		return Result{}, err
	}
	if len(keys) == 0 && !options.AllowsNoKeys {
		return Result{}, errors.New("no keys to write")
	}
	keys, err := sortedByPublicKey(keys)
	if err != nil {
		return Result{}, err
	}
	options, err = options.withDefaults()
	if err != nil {
		return Result{}, err
	}
	f, err := openFolder(dir, options.disk)
	if err != nil {
		return Result{}, err
	}
	defer f.close()
	result, err := f.fill(ctx, layout, keys, options)
	if err != nil {
		f.discard()
	}
	return result, err
}

// Check returns the public keys of a folder's keystores, or an error if Write would reject the
// folder. It also removes what a killed process left unfinished.
func Check(dir string, layout Layout) ([]validator.PublicKey, error) {
	if _, err := ParseLayout(string(layout)); err != nil {
		return nil, err
	}
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return nil, checkSystem()
	}
	f, err := openFolder(dir, realDisk{})
	if err != nil {
		return nil, err
	}
	defer f.close()
	found, err := f.inspect(layout)
	if err != nil || found.manifest == nil {
		return nil, err
	}
	return found.manifest.PublicKeys, nil
}

// sortedByPublicKey returns a copy of keys that is sorted by public key. Duplicate keys are
// an error.
func sortedByPublicKey(keys []Key) ([]Key, error) {
	keys = slices.Clone(keys)
	for i := range keys {
		keys[i].public = keys[i].Secret.PublicKey()
	}
	slices.SortFunc(keys, func(a, b Key) int { return bytes.Compare(a.public[:], b.public[:]) })
	for i := 1; i < len(keys); i++ {
		if keys[i].public == keys[i-1].public {
			return nil, fmt.Errorf("duplicate key %s", keys[i].public)
		}
	}
	return keys, nil
}

// fill writes missing keys and removes revoked ones.
func (f *folder) fill(ctx context.Context, layout Layout, keys []Key, options Options) (Result, error) {
	found, err := f.inspect(layout)
	if err != nil {
		return Result{}, err
	}
	need, err := found.missing(layout, keys, options, f.path)
	if err != nil {
		return Result{}, err
	}
	if layout == Prysm && found.damaged[prysmAccounts] {
		if err := f.requireOwnWallet(found, keys); err != nil {
			return Result{}, err
		}
	}
	revoked := found.listedInManifest(options.Revoked)
	if len(revoked) > 0 && layout != Prysm {
		if err := f.removeRevoked(ctx, layout, revoked, found, options.Rand); err != nil {
			return Result{}, fmt.Errorf("remove retired keys from %s: %w", f.path, err)
		}
		found, err = f.inspect(layout)
		if err != nil {
			return Result{}, err
		}
	}
	// Even without keys, a validator client needs its wallet to start.
	isWritten := len(need) > 0 || found.manifest == nil || (layout == Prysm && len(revoked)+len(found.damaged) > 0)
	if isWritten {
		if err := f.add(ctx, layout, keys, need, found, options); err != nil {
			return Result{}, err
		}
	}
	pruned := false
	if layout == Lighthouse {
		pruned, err = f.pruneDefinitions(found, keys, options.Ended)
		if err != nil {
			return Result{}, err
		}
	}
	for name, mode := range found.modes {
		if err := f.disk.chmod(f.pathOf(name), mode); err != nil && !errors.Is(err, os.ErrNotExist) {
			return Result{}, fmt.Errorf("correct the mode of %s: %w", f.pathOf(name), err)
		}
	}
	ended := found.exitedKeysToKeep(layout, options.Ended, isWritten)
	repaired := pruned || len(found.modes) > 0
	return Result{
		Written:  len(need),
		Kept:     len(keys) - len(need),
		Ended:    len(ended),
		Revoked:  len(revoked),
		Repaired: repaired,
	}, nil
}

// add encrypts and writes the missing keys (need), together with a manifest that lists all keys. If
// it fails, it rolls the change back.
func (f *folder) add(ctx context.Context, layout Layout, keys, need []Key, found folderState, options Options) error {
	files, err := f.render(ctx, layout, need, found, options)
	if err != nil {
		return err
	}
	next, err := nextManifest(layout, keys, files, found, options)
	if err != nil {
		return err
	}
	if err := f.commit(ctx, layout, files, next, options.Rand); err != nil {
		return fmt.Errorf("write keystores to %s: %w", f.path, err)
	}
	return nil
}

// commit writes files and the next manifest. If it fails, it rolls the change back.
func (f *folder) commit(ctx context.Context, layout Layout, files []file, next []byte, random io.Reader) error {
	stage, err := newStageName(random)
	if err != nil {
		return err
	}
	err = f.stage(stage, files, next)
	if err == nil {
		err = ctx.Err()
	}
	if err == nil {
		err = f.publish(stage, layout)
	}
	// rollBack also runs after a success. It then removes only the empty staging folder.
	rollBackErr := f.rollBack(stage)
	if err != nil {
		return errors.Join(err, rollBackErr)
	}
	return nil
}

func nextManifest(layout Layout, keys []Key, files []file, found folderState, options Options) ([]byte, error) {
	next := &manifest{Version: manifestVersion, Layout: layout, Files: map[string]string{}}
	if found.manifest != nil {
		for name, sum := range found.manifest.Files {
			next.Files[name] = sum
		}
		next.Revoked = found.manifest.Revoked
		next.PublicKeys = found.exitedKeysToKeep(layout, options.Ended, true)
	}
	for _, file := range files {
		next.Files[file.name] = digest(file.data)
	}
	for _, key := range keys {
		next.PublicKeys = append(next.PublicKeys, key.publicKey())
	}
	return next.encode()
}

func (f *folder) render(
	ctx context.Context, layout Layout, need []Key, found folderState, options Options,
) ([]file, error) {
	if layout == Prysm {
		return f.renderPrysm(ctx, need, found, options)
	}
	options, err := options.withPassword()
	if err != nil {
		return nil, err
	}
	keystores, err := EncryptAll(ctx, need, options)
	if err != nil {
		return nil, err
	}
	files := make([]file, 0, 2*len(need))
	for i, key := range need {
		encoded, err := json.MarshalIndent(keystores[i], "", "  ")
		if err != nil {
			return nil, fmt.Errorf("encode keystore: %w", err)
		}
		public := key.publicKey()
		files = append(files,
			file{name: pathsByLayout[layout].passwordPath(public), data: options.Password.Reveal()},
			file{name: pathsByLayout[layout].keystorePath(public), data: encoded})
	}
	return files, nil
}

// renderPrysm returns the files of the whole wallet. It reuses the existing password unless the
// password file is damaged, because the password file and the wallet cannot be replaced together
// atomically.
func (f *folder) renderPrysm(ctx context.Context, keys []Key, found folderState, options Options) ([]file, error) {
	var files []file
	var err error
	if found.manifest != nil && !found.damaged[prysmPassword] {
		options.Password, err = readPassword(f.pathOf(prysmPassword))
	} else {
		options, err = options.withPassword()
		files = append(files, file{name: prysmPassword, data: options.Password.Reveal()})
	}
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	accounts, err := encryptPrysm(keys, options)
	if err != nil {
		return nil, err
	}
	return append(files,
		file{name: prysmAccounts, data: accounts},
		file{name: prysmOptions, data: []byte(prysmOptionsText)}), nil
}
