package keystore

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

const manifestVersion = 1

// file is a file to write; its name has slashes and is relative to the destination.
type file struct {
	name string
	data []byte
}

// manifest lists the content of a complete folder, without secrets.
type manifest struct {
	Version    int                   `json:"version"`
	Layout     Layout                `json:"layout"`
	PublicKeys []validator.PublicKey `json:"publicKeys"` // PublicKeys is sorted.
	// Files maps each name to its SHA-256 hash in hexadecimal.
	Files map[string]string `json:"files"`
	// Revoked lists the keys that were removed. Other files of a validator client may still be
	// named after these keys.
	Revoked []validator.PublicKey `json:"revoked,omitempty"`
}

// readManifest reads the manifest of a folder. It returns nil and no error if the folder has none.
func readManifest(folder string) (*manifest, error) {
	raw, err := os.ReadFile(filepath.Join(folder, ManifestFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read manifest: %w", err)
	}
	var m manifest
	if err := json.Unmarshal(raw, &m); err != nil {
		return nil, fmt.Errorf("%w: invalid manifest %s: %w",
			ErrOccupied, filepath.Join(folder, ManifestFile), textfile.JSONError(err, raw))
	}
	if m.Version != manifestVersion {
		return nil, fmt.Errorf("%w: manifest version %d, expected %d", ErrOccupied, m.Version, manifestVersion)
	}
	for name := range m.Files {
		if !filepath.IsLocal(name) {
			return nil, fmt.Errorf("%w: its manifest lists %q, which is outside the folder", ErrOccupied, name)
		}
	}
	return &m, nil
}

func (m *manifest) encode() ([]byte, error) {
	slices.SortFunc(m.PublicKeys, func(a, b validator.PublicKey) int { return bytes.Compare(a[:], b[:]) })
	return json.MarshalIndent(m, "", "  ")
}

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// isIntact reports whether this is a regular file with this digest.
func isIntact(path, want string) bool {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxFileSize {
		return false
	}
	data, err := os.ReadFile(path)
	return err == nil && digest(data) == want
}

// maxFileSize bounds a file in bytes. Even a wallet of 100,000 keys is much smaller.
const maxFileSize = 64 << 20
