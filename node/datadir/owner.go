package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// ErrNotOwner says that another user owns the data folder.
var ErrNotOwner = errors.New("data folder belongs to another user")

// CheckOwner fails unless this process runs as the same user as the node. Otherwise the node could
// not read the files that this process creates. The node's user is taken from the owner of the ID
// file, because the folder itself can belong to root if it is a mounted volume.
func CheckOwner(folder string, euid int) error {
	owner, err := ownerOf(filepath.Join(folder, idFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // The folder has no data.
	}
	if err != nil {
		return fmt.Errorf("check the owner of the data folder: %w", withOwner(err))
	}
	if owner != euid {
		return fmt.Errorf("%s: %w: the node runs as uid %d and would be unable to read files created by uid %d. "+
			"Repeat as the node's user: sudo -u '#%[3]d' …",
			folder, ErrNotOwner, owner, euid)
	}
	return nil
}

// withOwner adds the owner of the file to a permission error. If the file is inaccessible, it adds
// the owner of the nearest accessible parent folder.
func withOwner(err error) error { return withOwnerFor(err, os.Geteuid()) }

func withOwnerFor(err error, euid int) error {
	var failed *fs.PathError
	if !errors.Is(err, fs.ErrPermission) || !errors.As(err, &failed) {
		return err
	}
	path := failed.Path
	owner, ownerErr := ownerOf(path)
	for ownerErr != nil && path != filepath.Dir(path) {
		path = filepath.Dir(path)
		owner, ownerErr = ownerOf(path)
	}
	if ownerErr != nil || owner == euid {
		return err
	}
	return fmt.Errorf("%w: %s belongs to uid %d, this process runs as uid %d. Run it as that user, "+
		"or change the owner of the data folder (chown -R)",
		err, path, owner, euid)
}

func ownerOf(path string) (int, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return 0, err
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, fmt.Errorf("%s: owner unknown", path)
	}
	return int(stat.Uid), nil
}
