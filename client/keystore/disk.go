package keystore

import (
	"errors"
	"fmt"
	"os"

	"github.com/keysteward/keysteward/node/atomicfile"
)

const (
	fileMode   os.FileMode = 0o600
	folderMode os.FileMode = 0o700
)

// disk has a method for every kind of change to the file system, so that tests can make any step
// fail. The methods are called concurrently.
type disk interface {
	// makeFolder works like [atomicfile.MakeFolder].
	makeFolder(path string) (made []string, err error)
	// mkdir creates a folder with folderMode, whatever the umask.
	mkdir(path string) error
	// writeFile creates and syncs a file with fileMode.
	writeFile(path string, data []byte) error
	syncFolder(path string) error
	rename(from, to string) error
	chmod(path string, mode os.FileMode) error
	remove(path string) error
}

type realDisk struct{}

func (realDisk) makeFolder(path string) ([]string, error) { return atomicfile.MakeFolder(path) }

func (realDisk) mkdir(path string) error {
	if err := os.Mkdir(path, folderMode); err != nil {
		return err
	}
	return os.Chmod(path, folderMode)
}

func (realDisk) writeFile(path string, data []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, fileMode)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	return errors.Join(err, file.Chmod(fileMode), file.Sync(), file.Close())
}

func (realDisk) syncFolder(path string) error {
	if err := atomicfile.SyncFolder(path); err != nil {
		return fmt.Errorf("sync folder: %w", err)
	}
	return nil
}

func (realDisk) rename(from, to string) error { return os.Rename(from, to) }

func (realDisk) chmod(path string, mode os.FileMode) error { return os.Chmod(path, mode) }

func (realDisk) remove(path string) error { return os.Remove(path) }
