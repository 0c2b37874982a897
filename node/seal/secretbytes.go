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

// secretBytes is a short secret in memory pages of its own, outside of Go's heap. They are
// locked against swapping and excluded from core dumps where the system allows it
// ([harden.NewPages]). It prints as redacted, and is safe for concurrent use.
type secretBytes struct{ inner *secretPages }

// secretPages are behind a pointer, so that printing the structure prints an address.
type secretPages struct {
	mu    sync.RWMutex
	bytes []byte // nil once destroyed
	clean runtime.Cleanup
}

// takeSecret moves a secret into its own pages and clears the original.
func takeSecret(secret []byte) *secretBytes {
	defer clear(secret)
	pages := harden.NewPages(len(secret))
	copy(pages, secret)
	s := &secretBytes{inner: &secretPages{bytes: pages[:len(secret)]}}
	// Clears the secret if it becomes unreachable without destroy.
	s.inner.clean = runtime.AddCleanup(s.inner, harden.FreePages, pages)
	return s
}

// use calls do with the secret, which do must neither keep nor modify. The secret is not
// destroyed meanwhile. The error is errDestroyed or that of do.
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

// destroy clears the secret and frees its pages, once it is not in use. It can be called
// repeatedly.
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

// The receivers below are values, so that a copy is redacted too.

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
