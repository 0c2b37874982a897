package seal

import (
	"bytes"
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path/filepath"

	"github.com/keysteward/keysteward/node/textfile"
)

// fileKEK is a key in a file that only the owner and the group may read. The file contains 32 bytes
// in hexadecimal, as `openssl rand -hex 32` writes them.
type fileKEK struct{ path string }

func newFile(path string) (KEK, error) {
	if !filepath.IsAbs(path) {
		// The error omits the value, which may be the key itself.
		return nil, fmt.Errorf("%w: expected file:/PATH with an absolute path", ErrKEK)
	}
	return fileKEK{path: path}, nil
}

func (f fileKEK) load(ctx context.Context) ([]byte, error) {
	text, err := readWithTimeout(ctx, f.path, readSecret)
	if err != nil {
		return nil, err
	}
	defer clear(text)
	return parseHex(text, f.path)
}

// parseHex decodes a key in hexadecimal. It leaves no other copy of the key in memory, and its
// errors do not quote the input.
func parseHex(raw []byte, path string) ([]byte, error) {
	text, err := textfile.Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("%w %s: expected exactly %d hex digits: %w", ErrKEK, path, 2*KeySize, err)
	}
	defer clear(text)
	digits := bytes.TrimRight(text, " \t\r\n")
	key := make([]byte, KeySize)
	if len(digits) == 2*KeySize {
		if _, err := hex.Decode(key, digits); err == nil {
			return key, nil
		}
	}
	clear(key)
	return nil, fmt.Errorf("%w %s: expected exactly %d hex digits", ErrKEK, path, 2*KeySize)
}

// Check implements KEK.
func (f fileKEK) Check(ctx context.Context) error {
	key, err := f.load(ctx)
	clear(key)
	return err
}

// Identify implements KEK.
func (f fileKEK) Identify(ctx context.Context, _ string) (Identity, error) {
	key, err := f.load(ctx)
	if err != nil {
		return Identity{}, err
	}
	defer clear(key)
	id, err := fileID(key)
	return Identity{ID: id}, err
}

// FileID returns the ID of the key-encryption key in a file with this content, as the
// cluster's status shows it.
func FileID(content []byte) (string, error) {
	key, err := parseHex(content, "file")
	if err != nil {
		return "", err
	}
	defer clear(key)
	return fileID(key)
}

func fileID(key []byte) (string, error) {
	id, err := hkdf.Key(sha256.New, key, nil, "keysteward key-encryption key ID", 8)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrKEK, err)
	}
	return "file:" + hex.EncodeToString(id), nil
}

// Wrap implements KEK.
func (f fileKEK) Wrap(ctx context.Context, _ string, plaintext, additional []byte) ([]byte, error) {
	key, err := f.load(ctx)
	if err != nil {
		return nil, err
	}
	defer clear(key)
	return encrypt(key, plaintext, additional)
}

// Unwrap implements KEK.
func (f fileKEK) Unwrap(ctx context.Context, _ string, wrapped, additional []byte) ([]byte, error) {
	key, err := f.load(ctx)
	if err != nil {
		return nil, err
	}
	defer clear(key)
	return decrypt(key, wrapped, additional)
}
