package keystore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

const (
	// PodUIDFile is the file in the destination folder in which `keysteward allocate` keeps the pod
	// UID.
	PodUIDFile = ".keysteward-pod-uid"
	// ManifestFile marks a complete folder. Its name does not end with .json, because Teku would
	// load such a file as a key.
	ManifestFile = ".keysteward-manifest"

	stagePrefix = ".keysteward-tmp-"
)

// folder is a destination folder that is locked, so that no other process writes keys to it.
type folder struct {
	path string
	disk disk
	lock *os.File
	// created lists the folders that this run has created, outermost first.
	created []string
}

// openFolder creates the destination if necessary, locks it, and removes what an earlier, killed
// process left unfinished. The error wraps ErrBusy if another process has the lock.
func openFolder(path string, d disk) (*folder, error) {
	if err := checkSystem(); err != nil {
		return nil, err
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, fmt.Errorf("find folder: %w", err)
	}
	f := &folder{path: path, disk: d}
	f.created, err = d.makeFolder(path)
	if err != nil {
		f.discard()
		return nil, fmt.Errorf("create folder %s: %w", path, err)
	}
	if err := f.acquire(); err != nil {
		return nil, err
	}
	if err := f.recover(); err != nil {
		f.close()
		return nil, fmt.Errorf("remove incomplete changes in %s: %w", path, err)
	}
	return f, nil
}

// acquire locks the folder itself, without a lock file.
func (f *folder) acquire() error {
	lock, err := os.Open(f.path)
	if err != nil {
		return fmt.Errorf("open folder %s: %w", f.path, err)
	}
	if err := tryLock(lock); err != nil {
		_ = lock.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return fmt.Errorf("%w %s", ErrBusy, f.path)
		}
		return fmt.Errorf("lock folder %s: %w", f.path, err)
	}
	locked, err := lock.Stat()
	if err != nil {
		_ = lock.Close()
		return fmt.Errorf("inspect folder %s: %w", f.path, err)
	}
	// Check that the locked folder is still the one at f.path. Another process may have removed it
	// between Open and Flock.
	if current, err := os.Stat(f.path); err != nil || !os.SameFile(locked, current) {
		_ = lock.Close()
		return fmt.Errorf("%w %s", ErrBusy, f.path)
	}
	f.lock = lock
	return nil
}

func (f *folder) close() { _ = f.lock.Close() }

// discard removes the empty folders that this run created.
func (f *folder) discard() {
	for _, path := range slices.Backward(f.created) {
		_ = f.disk.remove(path)
	}
}

// pathOf returns the full path of a slash-separated name in the folder.
func (f *folder) pathOf(name string) string { return filepath.Join(f.path, filepath.FromSlash(name)) }

// entries returns the names in the folder. It omits this package's own files and the file system's
// lost+found folder.
func (f *folder) entries() ([]string, error) {
	found, err := os.ReadDir(f.path)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, entry := range found {
		name := entry.Name()
		ours := name == ManifestFile || strings.HasPrefix(name, PodUIDFile) || strings.HasPrefix(name, stagePrefix)
		if !ours && (name != "lost+found" || !entry.IsDir()) {
			names = append(names, name)
		}
	}
	return names, nil
}
