package validator

import (
	"fmt"
	"io"
	"log/slog"
)

const redaction = "[redacted]"

// Redacted is embedded in a struct with a secret. The struct then prints as "[redacted]" with
// every verb of fmt, in log/slog, and in encoding/json.
//
// If that struct is an unexported field of another struct, fmt cannot call its methods and prints
// its fields instead. So the secret itself must be stored in a Hidden.
type Redacted struct{}

// String returns "[redacted]".
func (Redacted) String() string { return redaction }

// GoString returns "[redacted]" for %#v.
func (Redacted) GoString() string { return redaction }

// Format writes "[redacted]" for every verb, including %x and %d.
func (Redacted) Format(state fmt.State, _ rune) { _, _ = io.WriteString(state, redaction) }

// LogValue returns "[redacted]" to log/slog.
func (Redacted) LogValue() slog.Value { return slog.StringValue(redaction) }

// MarshalJSON returns "[redacted]" as a JSON string.
func (Redacted) MarshalJSON() ([]byte, error) { return []byte(`"` + redaction + `"`), nil }

// MarshalText returns "[redacted]" to every other text encoder.
func (Redacted) MarshalText() ([]byte, error) { return []byte(redaction), nil }

// Hidden stores a secret behind two pointers. fmt follows at most one pointer, so it prints an
// address instead of the secret. The zero value contains nil.
type Hidden[T any] struct{ outer **T }

// Hide returns a Hidden with this pointer. It does not copy the secret.
func Hide[T any](secret *T) Hidden[T] { return Hidden[T]{outer: &secret} }

// Reveal returns the pointer given to Hide.
func (h Hidden[T]) Reveal() *T {
	if h.outer == nil {
		return nil
	}
	return *h.outer
}
