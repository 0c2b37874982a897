// Package atomicfile replaces files atomically: readers see the old or the new content, and the new
// content survives a power failure. It imports no other package of this module, because the
// packages under node, client and cluster all depend on it.
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// Suffix is appended to a path to form the name of the temporary file that [Write] renames. A crash
// or a full disk can leave that file behind. The next Write to the same path reuses it.
const Suffix = ".new"

// Write replaces the file at path, or creates it with mode 0600. Two processes must not
// call it for the same path at the same time.
func Write(path string, content []byte) error {
	f, err := os.OpenFile(path+Suffix, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if _, err := f.Write(content); err != nil {
		return errors.Join(err, f.Close())
	}
	return Replace(f, path)
}

// Replace syncs and closes f, renames it to path in the same folder, and syncs the folder. It stops
// at the first step that fails, but always closes f. If only the last step fails, the new content
// is at path but may be lost in a power failure.
func Replace(f *os.File, path string) error {
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return SyncFolder(filepath.Dir(path))
}

// MakeFolder creates a folder and its missing parents with mode 0700, and syncs them so that they
// survive a power failure. It returns the folders that it created, outermost first, even if it also
// returns an error.
func MakeFolder(path string) (made []string, err error) {
	info, err := os.Stat(path)
	if err == nil && !info.IsDir() {
		return nil, &fs.PathError{Op: "mkdir", Path: path, Err: syscall.ENOTDIR}
	}
	parent := filepath.Dir(path)
	// On Windows, a drive can be missing, and is its own parent.
	if !errors.Is(err, fs.ErrNotExist) || parent == path {
		return nil, err
	}
	made, err = MakeFolder(parent)
	if err != nil {
		return made, err
	}
	err = os.Mkdir(path, 0o700)
	if err != nil {
		// Another process may have created the folder in the meantime.
		if info, _ := os.Stat(path); info != nil && info.IsDir() {
			return made, nil
		}
		return made, err
	}
	return append(made, path), SyncFolder(parent)
}

// SyncFolder syncs a folder, so that the creation, renaming or deletion of its files survives a
// power failure. It does nothing on Windows, which cannot sync a folder that is open for reading.
func SyncFolder(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
