package kit

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/keysteward/keysteward/node/atomicfile"
)

func SameFile(a, b string) bool {
	one, err := os.Stat(a)
	other, err2 := os.Stat(b)
	return err == nil && err2 == nil && os.SameFile(one, other)
}

// CreateFile writes a new file so that it survives a power cut. It fails if the file exists.
func CreateFile(name string, data []byte, mode os.FileMode) error {
	return createSynced(name, data, mode, atomicfile.SyncFolder)
}

func createSynced(name string, data []byte, mode os.FileMode, syncFolder func(path string) error) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = syncFolder(filepath.Dir(name))
	}
	if err != nil {
		_ = os.Remove(name)
	}
	return err
}
