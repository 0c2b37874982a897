package node

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/raftlog"
)

// Opening a data folder can fail with these errors. In both cases the folder is left unchanged.
var (
	// ErrForeignFolder says that the folder contains data that does not belong to this node.
	ErrForeignFolder = errors.New("not the data folder of a keysteward node")
	// ErrFolderInUse says that another process uses the folder.
	ErrFolderInUse = errors.New("data folder is in use by another process")
)

const (
	idFile   = "node-id"
	lockFile = "lock"
)

// folder is a locked data folder.
type folder struct {
	path   string
	nodeID string
	// held keeps the folder's permanent files open. One of them is the lock file, so closing them unlocks the folder.
	held *heldFiles
	// belongs records which cluster the node belongs to.
	belongs clusterRecord
	restore reportedRestore
}

// openFolder locks the data folder, creates it with mode 0700 if necessary, and reads or creates the node's ID. It does not
// create an ID in a folder that has other content: that content could belong to a node that has lost its ID file.
func openFolder(path, name string) (_ *folder, err error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("data folder: %w", err)
	}
	// A foreign folder is rejected before the lock file is created in it.
	if _, err := readID(path, name); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(filepath.Join(path, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock data folder: %w", err)
	}
	defer func() {
		if err != nil {
			_ = lock.Close()
		}
	}()
	switch err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); {
	case errors.Is(err, unix.EWOULDBLOCK):
		return nil, fmt.Errorf("%s: %w", path, ErrFolderInUse)
	case err != nil:
		return nil, fmt.Errorf("lock data folder: %w", err)
	}
	// The ID is read again, because the previous holder of the lock may have created it.
	id, err := readID(path, name)
	if err == nil && id == "" {
		id, err = mintID(path, name)
	}
	if err != nil {
		return nil, err
	}
	f := &folder{path: path, nodeID: id, held: &heldFiles{}}
	err = errors.Join(f.held.add(path, filepath.Join(path, idFile)), f.readCluster(), f.readRestore())
	if err != nil {
		return nil, errors.Join(err, f.held.close())
	}
	f.held.files = append(f.held.files, lock)
	return f, nil
}

func (f *folder) close() error {
	if err := f.held.close(); err != nil {
		return fmt.Errorf("unlock data folder: %w", err)
	}
	return nil
}

// readID returns the ID that is stored in the folder, or "" if the folder is new.
func readID(path, name string) (string, error) {
	b, err := os.ReadFile(filepath.Join(path, idFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", checkNew(path)
	}
	if err != nil {
		return "", fmt.Errorf("node ID: %w", err)
	}
	id := strings.TrimSpace(string(b))
	if id == "" {
		return "", fmt.Errorf("%w: %s is empty (%w)", ErrDamaged, filepath.Join(path, idFile), ErrForeignFolder)
	}
	suffix, ok := strings.CutPrefix(id, name+"-")
	if _, err := hex.DecodeString(suffix); !ok || err != nil || len(suffix) != 2*suffixBytes {
		return "", fmt.Errorf("%s belongs to node %q, this node is %q: %w", path, id, name, ErrForeignFolder)
	}
	return id, nil
}

func checkNew(path string) error {
	entries, err := os.ReadDir(path)
	if err != nil {
		return fmt.Errorf("data folder: %w", err)
	}
	for _, e := range entries {
		switch e.Name() {
		case "lost+found": // The file system creates this folder.
		case lockFile, idFile + atomicfile.Suffix: // A failed start leaves these files behind.
		case idFile: // Another process has just created the ID. The lock decides which process runs.
			return nil
		default:
			err := fmt.Errorf("%s contains %q but no %s: %w", path, e.Name(), idFile, ErrForeignFolder)
			if _, lost := os.Lstat(filepath.Join(path, raftlog.Folder)); lost == nil {
				err = fmt.Errorf("%w, or %w", err, ErrDamaged)
			}
			return err
		}
	}
	return nil
}

const suffixBytes = 4

func mintID(path, name string) (string, error) {
	suffix := make([]byte, suffixBytes)
	_, _ = rand.Read(suffix) // Read never fails.
	id := name + "-" + hex.EncodeToString(suffix)
	if err := atomicfile.Write(filepath.Join(path, idFile), []byte(id+"\n")); err != nil {
		return "", fmt.Errorf("node ID: %w", err)
	}
	return id, nil
}
