package clouds

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
)

// idempotencyKey returns the validated Idempotency-Key header, or "" if the request has none.
func idempotencyKey(r *http.Request) (string, error) {
	const (
		name      = "Idempotency-Key"
		maxLength = 255
	)
	values := r.Header.Values(name)
	if len(values) == 0 {
		return "", nil
	}
	key := values[0]
	isInvalid := strings.ContainsFunc(key, func(c rune) bool { return c < ' ' || c > '~' })
	if len(values) > 1 || key == "" || len(key) > maxLength || isInvalid {
		return "", problem.BadField(name, "expected a single value of 1 to %d printable characters", maxLength)
	}
	return key, nil
}

// idempotencyHash returns a hash of the caller's name and the Idempotency-Key header. The hash is
// used to recognize a retry of a create request. It returns "" if the request has no such header.
func idempotencyHash(c *httpserver.Call) (string, error) {
	key, err := idempotencyKey(c.Request())
	if key == "" || err != nil {
		return "", err
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%d:%s%s", len(c.Caller.Name), c.Caller.Name, key))
	return hex.EncodeToString(sum[:]), nil
}
