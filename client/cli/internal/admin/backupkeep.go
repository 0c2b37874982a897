package admin

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/backup"
)

// checkBackupDestination refuses a path that leads to a folder, a device, a pipe or standard
// output. Renaming a backup to that path would replace it instead of writing to it.
func checkBackupDestination(path string, stdout io.Writer) error {
	info, _ := os.Stat(path) // Writing the file reports any error that matters.
	if info != nil && (!info.Mode().IsRegular() || isOpenAs(info, stdout)) {
		return kit.Usagef("--out %s: expected a regular file: give a file name, or - for standard output", path)
	}
	return nil
}

func isOpenAs(info fs.FileInfo, w io.Writer) bool {
	file, isFile := w.(*os.File)
	if !isFile {
		return false
	}
	open, err := file.Stat()
	return err == nil && os.SameFile(info, open)
}

// keepOtherFile renames the file at path, unless nothing is lost if the backup next replaces it.
// It calls warn with the new name at once, because later steps can fail.
func keepOtherFile(path string, next *backup.Manifest, warn func(string)) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode()&fs.ModeSymlink != 0:
		return nil // Only the link is replaced, and its target stays.
	case !info.Mode().IsRegular():
		return errors.New("it is not a regular file")
	case info.Size() == 0:
		return nil
	}
	reason := reasonToKeep(path, next)
	if reason == "" {
		return nil
	}
	kept, err := renameAside(path, info.ModTime())
	if err != nil {
		return err
	}
	warn(fmt.Sprintf("renamed %s to %s, because %s", path, kept, reason))
	return atomicfile.SyncFolder(filepath.Dir(path))
}

// reasonToKeep returns "" only if the file at path is known to be superseded by the backup next.
func reasonToKeep(path string, next *backup.Manifest) string {
	old, err := readBackupHeader(path)
	switch {
	case err != nil:
		return fmt.Sprintf("it cannot be compared with the new backup (%v)", err)
	case old.ClusterID != next.ClusterID:
		return fmt.Sprintf("it is a backup of cluster %s, and the new one is of cluster %s",
			old.ClusterID, next.ClusterID)
	case old.History != next.History:
		return "a restore lies between it and the new backup, which may lack some of its data"
	case old.Index > next.Index, old.AuditSeq > next.AuditSeq, old.MadeAt.After(next.MadeAt):
		// After a rollback of the data folders, the index can catch up while records stay lost.
		return fmt.Sprintf("it is newer than the downloaded backup: it has index %d, and was made at %s",
			old.Index, timeText(old.MadeAt))
	}
	return ""
}

func readBackupHeader(path string) (*backup.Header, error) {
	file, err := os.Open(filepath.Clean(path))
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	return backup.ReadHeader(file)
}

// renameAside gives a file an unused name in its folder. The name never has the form of a scheduled
// backup's, so no schedule deletes the file.
func renameAside(path string, written time.Time) (string, error) {
	base := path + ".kept-" + written.UTC().Format("20060102T150405Z")
	name := base
	for n := 2; ; n++ {
		// A rename replaces its target, so reserve the name first.
		reserved, err := os.OpenFile(filepath.Clean(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err == nil {
			_ = reserved.Close()
			break
		}
		if !errors.Is(err, fs.ErrExist) {
			return "", err
		}
		name = fmt.Sprintf("%s-%d", base, n)
	}
	if err := os.Rename(path, name); err != nil {
		// A network folder can report a failure although it has renamed the file.
		if info, _ := os.Lstat(name); info != nil && info.Size() == 0 {
			_ = os.Remove(name)
		}
		return "", err
	}
	return name, nil
}
