package credential

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/gofrs/flock"
)

const (
	maxRecord         = 256 << 10
	recordFormat      = 1
	lockRetryDelay    = 20 * time.Millisecond
	deleteUnusedAfter = 7 * 24 * time.Hour
)

// ErrCache is wrapped by errors about the cache. The plugin also works without a cache.
var ErrCache = errors.New("cache not available")

// Cache is a file with one credential, in a folder that only its owner can read.
type Cache struct {
	path, subject string
}

// OpenCache opens a cache, and creates its folder if necessary. The subject is the cache key: it
// describes the credential's user and how the credential was requested. Errors wrap [ErrCache].
func OpenCache(folder, subject string) (*Cache, error) {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCache, err)
	}
	info, err := os.Lstat(folder)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrCache, err)
	case !info.IsDir() || !isOwnedByUser(info):
		return nil, fmt.Errorf("%w: %s is not a folder that belongs to this user", ErrCache, folder)
	case !isPrivate(info):
		return nil, fmt.Errorf("%w: others can read %s: set its mode to 0700", ErrCache, folder)
	}
	sum := sha256.Sum256([]byte(subject))
	return &Cache{path: filepath.Join(folder, hex.EncodeToString(sum[:16])+".json"), subject: subject}, nil
}

// record is the content of a cache file.
type record struct {
	Format  int    `json:"format"`
	Subject string `json:"subject"`
	// Fetched is the last time at which the cluster returned or confirmed the credential. Failed is
	// the last time at which the cluster was unreachable.
	Fetched     time.Time `json:"fetched"`
	Failed      time.Time `json:"failed,omitzero"`
	Certificate []byte    `json:"certificate"`
	Key         []byte    `json:"key"`
	Token       string    `json:"token,omitempty"`
	Version     string    `json:"version,omitempty"`

	credential Credential
}

// load reads the cached credential. It returns false if the file is missing, damaged, or accessible
// to other users.
func (c *Cache) load() (record, bool) {
	var r record
	f, err := os.OpenFile(c.path, os.O_RDONLY|safeOpenFlags, 0)
	if err != nil {
		return r, false
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() || !isOwnedByUser(info) || !isPrivate(info) {
		return r, false
	}
	text, err := io.ReadAll(io.LimitReader(f, maxRecord))
	if err != nil || json.Unmarshal(text, &r) != nil || r.Format != recordFormat || r.Subject != c.subject {
		return record{}, false
	}
	r.credential, err = newCredential(r.Certificate, r.Key, r.Token)
	if err != nil {
		return record{}, false
	}
	r.credential.Version = r.Version
	return r, true
}

func (c *Cache) save(r record) error {
	r.Key = r.credential.Key
	r.Format = recordFormat
	r.Subject = c.subject
	r.Certificate = r.credential.Certificate
	r.Token = r.credential.Token
	r.Version = r.credential.Version
	text, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrCache, err)
	}
	defer clear(text)
	f, err := os.CreateTemp(filepath.Dir(c.path), "new-*") // CreateTemp uses mode 0600.
	if err != nil {
		return fmt.Errorf("%w: %w", ErrCache, err)
	}
	_, err = f.Write(text)
	err = errors.Join(err, f.Close())
	if err == nil {
		err = os.Rename(f.Name(), c.path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return fmt.Errorf("%w: %w", ErrCache, err)
	}
	c.deleteUnused()
	return nil
}

// deleteUnused deletes the cached credentials that were last saved more than deleteUnusedAfter ago.
func (c *Cache) deleteUnused() {
	own, err := os.Stat(c.path)
	if err != nil {
		return
	}
	files, err := os.ReadDir(filepath.Dir(c.path))
	if err != nil {
		return
	}
	for _, file := range files {
		info, err := file.Info()
		unused := err == nil && own.ModTime().Sub(info.ModTime()) > deleteUnusedAfter
		isCacheFile := strings.HasSuffix(file.Name(), ".json") || strings.HasPrefix(file.Name(), "new-")
		if unused && isCacheFile {
			_ = os.Remove(filepath.Join(filepath.Dir(c.path), file.Name()))
		}
	}
}

func (c *Cache) remove() { _ = os.Remove(c.path) }

// lock locks the cache against other processes until unlock is called. So if many kubectl processes
// start together, only one of them sends a request to the cluster.
func (c *Cache) lock(ctx context.Context) (unlock func(), err error) {
	lock := flock.New(strings.TrimSuffix(c.path, ".json")+".lock", flock.SetFlag(os.O_RDWR|os.O_CREATE|safeOpenFlags))
	_, err = lock.TryLockContext(ctx, lockRetryDelay)
	switch {
	case err == nil:
		return func() { _ = lock.Close() }, nil
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%w: locked by another process, %s: %w", ErrCache, lock.Path(), err)
	}
	return nil, fmt.Errorf("%w: lock %s: %w", ErrCache, lock.Path(), err)
}
