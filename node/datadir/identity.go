package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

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

// NameOf returns the name in a node ID of the form NAME-SUFFIX, or "" if the ID is invalid.
func NameOf(id string) string {
	i := strings.LastIndexByte(id, '-')
	if i < 1 || len(id)-i-1 != 2*suffixBytes {
		return ""
	}
	return id[:i]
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
		case cachesFolder: // An operator who empties a damaged folder keeps the caches.
		case lockFile, idFile + atomicfile.Suffix: // A failed start leaves these files behind.
		case idFile:
			// Another process has just created the ID. The lock decides which process runs.
			return nil
		default:
			err := fmt.Errorf("%s contains %q but no %s: %w", path, e.Name(), idFile, ErrForeignFolder)
			if _, statErr := os.Lstat(filepath.Join(path, raftlog.Folder)); statErr == nil {
				err = fmt.Errorf("%w, or %w", err, ErrDamaged)
			}
			return err
		}
	}
	return nil
}

const suffixBytes = 4

// cachesFolder has the caches of post-quantum keys. They belong to no node, and verify themselves.
const cachesFolder = "pq-caches"

func newNodeID(path, name string) (string, error) {
	suffix := make([]byte, suffixBytes)
	_, _ = rand.Read(suffix) // Read never fails.
	id := name + "-" + hex.EncodeToString(suffix)
	if err := atomicfile.Write(filepath.Join(path, idFile), []byte(id+"\n")); err != nil {
		return "", fmt.Errorf("node ID: %w", err)
	}
	return id, nil
}
