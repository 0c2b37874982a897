package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/stablestore"
)

// CopyForRecovery copies everything that a recovery changes into a new subfolder, and returns its
// path.
func (f *Folder) CopyForRecovery(now time.Time) (string, error) {
	from := f.path
	if err := checkSpace(from); err != nil {
		return "", err
	}
	unique := make([]byte, 2)
	_, _ = rand.Read(unique) // Read never fails.
	to := filepath.Join(from, "before-recovery-"+now.UTC().Format("20060102T150405Z")+"-"+hex.EncodeToString(unique))
	for _, part := range recoveredParts {
		err := filepath.WalkDir(filepath.Join(from, part), func(path string, d fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) && d == nil {
				return nil
			}
			if err != nil || d.IsDir() {
				return err
			}
			relative, err := filepath.Rel(from, path)
			if err != nil {
				return err
			}
			return copyDurably(path, filepath.Join(to, relative))
		})
		if err != nil {
			return "", err
		}
	}
	return to, errors.Join(atomicfile.SyncFolder(to), atomicfile.SyncFolder(from))
}

// recoveredParts lists the files and folders that a recovery changes, and the other files that are
// needed to undo a recovery.
var recoveredParts = []string{
	idFile, clusterFile, restoreFile, formatFile, stablestore.File, raftlog.Folder, snapshotsFolder,
}

// checkSpace checks that the copy and the new snapshot fit on the disk.
func checkSpace(folder string) error {
	var need uint64
	for _, part := range recoveredParts {
		err := filepath.WalkDir(filepath.Join(folder, part), func(_ string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return nil //nolint:nilerr // missing files need no space
			}
			info, err := d.Info()
			if err == nil {
				need += uint64(info.Size()) //nolint:gosec // not negative
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	have, err := MeasureSpace(folder)
	if err != nil {
		return err
	}
	need *= 2
	if have.Free < need {
		return fmt.Errorf("%s: %s required, %s free: %w", folder, bytesText(need), bytesText(have.Free), errNoSpace)
	}
	return nil
}

var errNoSpace = errors.New("not enough disk space")

func copyDurably(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	err = errors.Join(err, out.Sync(), out.Close())
	if err != nil {
		return err
	}
	return atomicfile.SyncFolder(filepath.Dir(to))
}
