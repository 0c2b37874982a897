package contexts

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"
	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/node/atomicfile"
)

const (
	lockTimeout    = 30 * time.Second
	lockRetryDelay = 20 * time.Millisecond
)

// Update changes a contexts file atomically, or creates it with mode 0600. Concurrent calls wait
// for each other. Update also deletes a token file that [File.StoreToken] wrote once no context
// uses that file.
func Update(ctx context.Context, path string, change func(*File) error) error {
	if path == "" {
		return fmt.Errorf("no file for contexts: set %s or %s", homeVariable(), Variable)
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf(
			"write contexts: %s is not a regular file: set %s to the path of a regular file",
			path,
			Variable,
		)
	}
	if _, err := atomicfile.MakeFolder(filepath.Dir(path)); err != nil {
		return fmt.Errorf("write contexts: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	// The suffix is not ".lock", because kubectl would mistake NAME.lock for its own lock file.
	lock := flock.New(path + ".flock")
	if _, err := lock.TryLockContext(ctx, lockRetryDelay); err != nil {
		return fmt.Errorf("lock %s: %w", path, err)
	}
	defer lock.Close()
	f, err := Read(path)
	if err != nil {
		return err
	}
	before := f.storedTokens()
	if err := change(f); err != nil {
		return err
	}
	if err := f.write(); err != nil {
		return fmt.Errorf("write contexts: %w", err)
	}
	after := f.storedTokens()
	for _, token := range slices.DeleteFunc(before, func(token string) bool { return slices.Contains(after, token) }) {
		if err := os.RemoveAll(CacheOf(token)); err != nil {
			return fmt.Errorf("delete cached credentials: %w", err)
		}
		if err := os.Remove(token); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("delete unused token: %w", err)
		}
	}
	return nil
}

func (f *File) write() error {
	if err := f.check(); err != nil {
		return err
	}
	text, err := yaml.Marshal(f)
	if err != nil {
		return err
	}
	if target, err := filepath.EvalSymlinks(f.path); err == nil {
		return atomicfile.Write(target, text)
	}
	return atomicfile.Write(f.path, text)
}

// StoreToken writes a token for c with mode 0600 and sets c.TokenFile. Call it within [Update].
func (f *File) StoreToken(c *Context, token string) error {
	if err := CheckName(c.Name); err != nil {
		return err
	}
	if _, err := atomicfile.MakeFolder(f.tokenFolder()); err != nil {
		return fmt.Errorf("store token: %w", err)
	}
	// Put a hash of the server URLs into the file name, so that the file never holds a token for
	// other servers. A kubeconfig that refers to the file would send such a token to the wrong
	// servers.
	servers := sha256.Sum256([]byte(strings.Join(c.Servers, ",")))
	c.TokenFile = filepath.Join(f.tokenFolder(), fmt.Sprintf("%s-%x", c.Name, servers[:8]))
	if err := os.RemoveAll(CacheOf(c.TokenFile)); err != nil {
		return fmt.Errorf("delete cached credentials: %w", err)
	}
	if err := atomicfile.Write(c.TokenFile, []byte(token+"\n")); err != nil {
		return fmt.Errorf("store token: %w", err)
	}
	return nil
}

// CacheOf returns the folder for credentials that were obtained with a stored token. It is deleted
// when that token is deleted or replaced.
func CacheOf(tokenFile string) string { return tokenFile + ".cache" }

func (f *File) tokenFolder() string { return f.path + ".tokens" }

func (f *File) storedTokens() (paths []string) {
	for _, c := range f.Contexts {
		c, _ = f.Get(c.Name)
		if filepath.Dir(c.TokenFile) == f.tokenFolder() {
			paths = append(paths, c.TokenFile)
		}
	}
	return paths
}
