package local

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
)

const (
	secretMode = 0o600
	folderMode = 0o700
)

// writeFile writes atomically and durably.
func writeFile(path string, content []byte) error {
	if err := atomicfile.Write(path, content); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// readOrCreateFile returns the trimmed content of the file at path. If the file is missing,
// readOrCreateFile calls create to get the content, and writes it to a new file with mode 0600.
func readOrCreateFile(path string, create func() (string, error)) (string, error) {
	content, err := os.ReadFile(path)
	if err == nil {
		return strings.TrimSpace(string(content)), nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("read %s: %w", path, err)
	}
	text, err := create()
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(path), folderMode); err != nil {
		return "", fmt.Errorf("write %s: %w", path, err)
	}
	return text, writeFile(path, []byte(text+"\n"))
}

// randomHex returns 32 random bytes in hexadecimal.
func randomHex() (string, error) {
	var secret [32]byte
	// rand.Read never fails.
	_, _ = rand.Read(secret[:])
	return hex.EncodeToString(secret[:]), nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
