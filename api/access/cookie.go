package access

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/internal/problem"
)

// Cookies encrypts the values of browser cookies with AES-256-GCM. All unsealed cluster members use
// the same key, so a cookie needs no replicated state and works without a leader.
type Cookies struct {
	// sharedKey returns the key that all members have. It can be nil.
	sharedKey func() ([]byte, error)
	// localKey is a random key of this process. It is used while the shared key is unavailable, so
	// that an operator can sign in to a sealed node and see why it is sealed.
	localKey []byte
}

// Each cookie value is encrypted with its own key, derived with a random salt. No key is used
// twice, so the GCM nonce can always be zero. A single key with random nonces would be safe for
// only a limited number of messages. An attacker could exceed that number, because anybody can make
// the node encrypt a value by starting a sign-in.
const (
	keyBytes   = 32
	saltBytes  = 24
	nonceBytes = 12
)

// maxCookie is the maximum length of a cookie's value in bytes. Browsers drop cookies that are much
// longer.
const maxCookie = 4000

func newCookies(shared func() ([]byte, error)) *Cookies {
	c := &Cookies{sharedKey: shared, localKey: make([]byte, keyBytes)}
	_, _ = rand.Read(c.localKey)
	return c
}

// keys returns the keys that can decrypt a cookie. The first one is used to encrypt.
func (c *Cookies) keys() [][]byte {
	if c.sharedKey != nil {
		if key, err := c.sharedKey(); err == nil {
			return [][]byte{key, c.localKey}
		}
	}
	return [][]byte{c.localKey}
}

// requireSharedKey fails while the shared key is unavailable. Its error makes the client try
// another node. Without this check, the node would wrongly report a valid session as unknown.
func (c *Cookies) requireSharedKey() error {
	if c.sharedKey == nil {
		return nil
	}
	if _, err := c.sharedKey(); err != nil {
		return problem.New(problem.Sealed, "this node cannot read sessions: "+
			"it is sealed or starting, or a restore has brought back a removed key-encryption key; repeat the request")
	}
	return nil
}

func cookieCipher(key, salt []byte, purpose string) (cipher.AEAD, error) {
	derived, err := hkdf.Expand(sha256.New, key, string(salt)+purpose, keyBytes)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(derived)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

func (c *Cookies) encrypt(purpose string, value any) (string, error) {
	plain, err := json.Marshal(value)
	if err != nil {
		return "", fmt.Errorf("encode %s: %w", purpose, err)
	}
	salt := make([]byte, saltBytes)
	_, _ = rand.Read(salt)
	aead, err := cookieCipher(c.keys()[0], salt, purpose)
	if err != nil {
		return "", fmt.Errorf("encrypt %s: %w", purpose, err)
	}
	return base64.RawURLEncoding.EncodeToString(aead.Seal(salt, make([]byte, nonceBytes), plain, nil)), nil
}

func (c *Cookies) decrypt(purpose, text string, into any) bool {
	data, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(data) < saltBytes {
		return false
	}
	for _, key := range c.keys() {
		aead, err := cookieCipher(key, data[:saltBytes], purpose)
		if err != nil {
			return false
		}
		if plain, err := aead.Open(nil, make([]byte, nonceBytes), data[saltBytes:], nil); err == nil {
			return json.Unmarshal(plain, into) == nil
		}
	}
	return false
}

// New returns a cookie with the encrypted value. The value must contain its own expiry.
func (c *Cookies) New(r *http.Request, name string, value any, life time.Duration) (*http.Cookie, error) {
	text, err := c.encrypt(name, value)
	if err != nil {
		return nil, err
	}
	if len(text) > maxCookie {
		return nil, problem.New(problem.TooMany,
			"the session cookie needs %d bytes to hold the caller's names, but browsers store at most %d: sign in "+
				"with a token",
			len(text), maxCookie)
	}
	cookie := ExpiredCookie(r, name) //nolint:gosec // ExpiredCookie sets the attributes
	cookie.MaxAge = max(1, int(life.Seconds()))
	cookie.Value = text
	return cookie, nil
}

// Read decrypts the named cookie into the given value. It reports whether the request has that
// cookie and the cookie was created by [Cookies.New].
func (c *Cookies) Read(r *http.Request, name string, into any) bool {
	cookie, err := r.Cookie(ExpiredCookie(r, name).Name)
	return err == nil && c.decrypt(name, cookie.Value, into)
}

// ExpiredCookie returns a cookie that removes the named cookie from the browser. Its name and
// attributes are also the template for new cookies.
func ExpiredCookie(r *http.Request, name string) *http.Cookie {
	secure := r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https"
	if secure {
		// With this prefix, other hosts of the domain cannot set the cookie.
		name = "__Host-" + name
	}
	//nolint:gosec // plain HTTP is for loopback only
	return &http.Cookie{
		Name:     name,
		Path:     "/",
		MaxAge:   -1,
		HttpOnly: true,
		Secure:   secure,
		SameSite: http.SameSiteStrictMode,
	}
}
