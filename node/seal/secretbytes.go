package seal

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"

	"github.com/keysteward/keysteward/node/harden"
)

// errDestroyed says that a secret was used after it was destroyed.
var errDestroyed = errors.New("secret was cleared from memory")

// secretBytes holds a short secret in memory pages of its own, outside of Go's heap. Where the
// system allows it, the pages are locked against swapping and excluded from core dumps
// ([harden.NewPages]). A secretBytes prints as redacted, and is safe for concurrent use.
type secretBytes struct{ inner *secretPages }

// secretPages holds the secret behind a pointer, so that printing a struct that contains a
// secretBytes shows only an address.
type secretPages struct {
	mu    sync.RWMutex
	bytes []byte // bytes is nil after destroy.
	clean runtime.Cleanup
}

// takeSecret moves a secret into its own pages and clears the original.
func takeSecret(secret []byte) *secretBytes {
	defer clear(secret)
	pages := harden.NewPages(len(secret))
	copy(pages, secret)
	s := &secretBytes{inner: &secretPages{bytes: pages[:len(secret)]}}
	// The cleanup clears the secret if it becomes unreachable without a call of destroy.
	s.inner.clean = runtime.AddCleanup(s.inner, harden.FreePages, pages)
	return s
}

// use passes the secret to the callback and returns the callback's error. The callback must not
// keep or modify the secret. A concurrent destroy waits until the callback has returned. If the
// secret was already destroyed, the error is errDestroyed.
func (s *secretBytes) use(do func(secret []byte) error) error {
	s.inner.mu.RLock()
	defer s.inner.mu.RUnlock()
	if s.inner.bytes == nil {
		return errDestroyed
	}
	err := do(s.inner.bytes)
	runtime.KeepAlive(s.inner)
	return err
}

// destroy waits until the secret is not in use, then clears it and frees its pages. It can be
// called repeatedly.
func (s *secretBytes) destroy() {
	s.inner.mu.Lock()
	defer s.inner.mu.Unlock()
	if s.inner.bytes == nil {
		return
	}
	s.inner.clean.Stop()
	harden.FreePages(s.inner.bytes[:cap(s.inner.bytes)])
	s.inner.bytes = nil
}

const redacted = "[redacted]"

// The methods below have value receivers, so that a copy is redacted too.

// String redacts the secret.
func (secretBytes) String() string { return redacted }

// GoString redacts the secret.
func (secretBytes) GoString() string { return redacted }

// Format redacts the secret for every verb.
func (secretBytes) Format(f fmt.State, _ rune) { _, _ = fmt.Fprint(f, redacted) }

// LogValue redacts the secret.
func (secretBytes) LogValue() slog.Value { return slog.StringValue(redacted) }

// MarshalJSON redacts the secret.
func (secretBytes) MarshalJSON() ([]byte, error) { return json.Marshal(redacted) }
