package access

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"slices"
	"time"

	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/textfile"
)

// ErrTokens is wrapped by every error about a token file.
var ErrTokens = errors.New("invalid token file")

// TokenName matches valid names for tokens and for callers that use a client certificate.
var TokenName = regexp.MustCompile(`^[A-Za-z0-9._:@/-]{1,128}$`)

// Tokens are the bearer tokens in the file that --token-hashes specifies:
//
//	{"tokens":[{"name":"ci","role":"operator","sha256":"<64 hex digits>",
//	            "namespaces":["staging"],"expires":"2027-01-31T00:00:00Z"}]}
//
// These tokens give access before the cluster has stored any tokens, or after all stored tokens are
// lost. The file is reloaded when it changes. If it becomes invalid, the previous version stays in
// use. If it is removed, its tokens are rejected. A nil Tokens contains no tokens.
//
// The file may be readable by all users, because the hash of 32 random bytes reveals nothing. It
// must not be writable by anyone but its owner.
type Tokens struct {
	file *watchedFile[map[tokenHash]accessToken]
}

type tokenFile struct {
	Tokens []tokenEntry `json:"tokens"`
}

type tokenEntry struct {
	Name       string    `json:"name"`
	Role       Role      `json:"role"`
	SHA256     string    `json:"sha256"`
	Namespaces []string  `json:"namespaces,omitempty"`
	Projects   []string  `json:"projects,omitempty"`
	Pools      []string  `json:"pools,omitempty"`
	Expires    time.Time `json:"expires,omitzero"`
}

// OpenTokens reads the file; its errors wrap [ErrTokens].
func OpenTokens(path string, log *slog.Logger) (*Tokens, error) {
	file, err := watchFile("token file", path, log, parseTokens)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrTokens, err)
	}
	return &Tokens{file: file}, nil
}

// Lookup returns the caller for a token. It reports false if the token is unknown or has expired.
func (t *Tokens) Lookup(token string) (Caller, bool) {
	entry, found := t.all()[sha256.Sum256([]byte(token))]
	if !found || entry.hasExpired(failpoint.Now()) {
		return Caller{}, false
	}
	return entry.caller, true
}

func (t *Tokens) all() map[tokenHash]accessToken {
	if t == nil {
		return nil
	}
	return t.file.current()
}

// decodeFile decodes the JSON of a configuration file. It rejects unknown fields, because a
// misspelled field name would otherwise remove a limit.
func decodeFile(data []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return textfile.JSONError(err, data)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("unexpected data after the JSON%s", textfile.Line(data, int(d.InputOffset())-1))
	}
	return nil
}

func parseTokens(data []byte) (none parsedFile[map[tokenHash]accessToken], _ error) {
	var file tokenFile
	if err := decodeFile(data, &file); err != nil {
		return none, err
	}
	names := make(map[string]bool)
	byHash := make(map[tokenHash]accessToken)
	empty := findEmptyFields(data, "tokens", "expires")
	for i, e := range file.Tokens {
		entry := func() string { return fmt.Sprintf("token %d%s", i+1, textfile.ItemLine(data, "tokens", i)) }
		hash, err := hex.DecodeString(e.SHA256)
		limitsErr := CheckLimits(e.Namespaces, e.Projects, e.Pools)
		switch {
		case err != nil || len(hash) != sha256.Size:
			return none, fmt.Errorf("%s: sha256 must have 64 hex digits", entry())
		case !TokenName.MatchString(e.Name) || names[e.Name]:
			return none, fmt.Errorf("%s: invalid or duplicate name %s", entry(), textfile.Quote(e.Name))
		case !slices.Contains(assignableRoles, e.Role):
			return none, fmt.Errorf("%s: role %s must be %s",
				entry(), textfile.Quote(string(e.Role)), assignableRolesText)
		case limitsErr != nil:
			return none, fmt.Errorf("%s: %w", entry(), limitsErr)
		}
		key := tokenHash(hash)
		if _, taken := byHash[key]; taken {
			return none, fmt.Errorf("%s: duplicate token", entry())
		}
		names[e.Name] = true
		if empty[i] != "" {
			continue
		}
		byHash[key] = accessToken{expires: e.Expires, caller: Caller{
			Name: e.Name, Role: e.Role, Namespaces: e.Namespaces, Projects: e.Projects, Pools: e.Pools,
			Method: byTokenFile, Credential: tokenIDOf(key),
		}}
	}
	return parsedFile[map[tokenHash]accessToken]{byHash, empty.describe(data, "tokens", "token")}, nil
}
