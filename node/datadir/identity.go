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

// Opening a data folder can fail with these errors. In each case the folder is left unchanged.
var (
	// ErrForeignFolder says that the folder contains data that does not belong to this node.
	ErrForeignFolder = errors.New("not the data folder of a keysteward node")
	// ErrOtherName says that the folder is that of a node with another name.
	ErrOtherName = errors.New("node name differs from the one in the data folder")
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
	stored := NameOf(id)
	if _, err := hex.DecodeString(strings.TrimPrefix(id, stored+"-")); stored == "" || err != nil {
		return "", fmt.Errorf("%s has the invalid node ID %q: %w", path, id, ErrForeignFolder)
	}
	if stored != name {
		return "", fmt.Errorf("%w: %s belongs to %q, and this node is %q. If the machine was renamed, start the "+
			"node with --name %s, and use that name in --peers. Otherwise give it a --data-dir of its own",
			ErrOtherName, path, stored, name, stored)
	}
	return id, nil
}

// CheckName returns an error that wraps [ErrOtherName] if the folder is that of a node with another
// name. It leaves all other faults to [Open].
func CheckName(path, name string) error {
	if _, err := readID(path, name); errors.Is(err, ErrOtherName) {
		return err
	}
	return nil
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
