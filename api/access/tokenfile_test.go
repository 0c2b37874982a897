package access

import (
	"bytes"
	"crypto/sha256"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/reload"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func FuzzTokenFile(f *testing.F) {
	f.Add([]byte(`{"tokens":[{"name":"a","role":"admin","sha256":"` + strings.Repeat("00", 32) +
		`","namespaces":["x"],"expires":"2030-01-01T00:00:00Z"}]}`))
	f.Add([]byte(`{"tokens":null}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		tokens, err := parseTokens(text)
		if err != nil {
			return
		}
		for hash, token := range tokens.entries {
			require.Contains(t, assignableRoles, token.caller.Role)
			require.Regexp(t, TokenName, token.caller.Name)
			require.Equal(t, tokenIDOf(hash), token.caller.Credential)
			require.NoError(t, CheckLimits(token.caller.Namespaces, token.caller.Projects, nil))
		}
	})
}

func writeTokens(t *testing.T, path string, role Role) string {
	t.Helper()
	token, hash := NewToken()
	text, err := TokenFile("someone", role, hash)
	require.NoError(t, err)
	require.NotContains(t, string(text), token)
	require.NoError(t, os.WriteFile(path, text, 0o600))
	return token
}

func TestNewTokensAreUnique(t *testing.T) {
	t.Parallel()
	seen := make(map[string]bool)
	for range 100 {
		token, hash := NewToken()
		require.Regexp(t, `^kst_[0-9a-f]{64}$`, token)
		require.Regexp(t, `^[0-9a-f]{64}$`, hash)
		require.False(t, seen[token] || seen[hash])
		seen[token] = true
		seen[hash] = true
	}
}

func TestInvalidTokenFilesAreRejected(t *testing.T) {
	t.Parallel()
	hash := strings.Repeat("ab", 32)
	entry := `{"name":"a","role":"admin","sha256":"` + hash + `"}`
	for name, text := range map[string]string{
		"empty":          "",
		"array":          "[" + entry + "]",
		"unknown field":  `{"tokens":[],"admins":[]}`,
		"in entry":       `{"tokens":[{"name":"a","role":"admin","sha256":"` + hash + `","expires":1}]}`,
		"trailing":       `{"tokens":[` + entry + `]} x`,
		"role":           `{"tokens":[{"name":"a","role":"root","sha256":"` + hash + `"}]}`,
		"no role":        `{"tokens":[{"name":"a","sha256":"` + hash + `"}]}`,
		"no name":        `{"tokens":[{"name":"","role":"admin","sha256":"` + hash + `"}]}`,
		"short hash":     `{"tokens":[{"name":"a","role":"admin","sha256":"abcd"}]}`,
		"no hash":        `{"tokens":[{"name":"a","role":"admin"}]}`,
		"token in clear": `{"tokens":[{"name":"a","role":"admin","sha256":"kst_` + hash[4:] + `"}]}`,
		"same token":     `{"tokens":[` + entry + `,{"name":"b","role":"viewer","sha256":"` + hash + `"}]}`,
		"same name": `{"tokens":[` + entry +
			`,{"name":"a","role":"viewer","sha256":"` + strings.Repeat("cd", 32) + `"}]}`,
	} {
		path := filepath.Join(t.TempDir(), "tokens.json")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		_, err := OpenTokens(path, nil)
		require.ErrorIs(t, err, ErrTokens, name)
		require.NotContains(t, err.Error(), hash, name)
	}
	_, err := OpenTokens(filepath.Join(t.TempDir(), "none"), nil)
	require.ErrorIs(t, err, ErrTokens)
}

func TestTokenFileWritableByOthersIsRejected(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "tokens.json")
	writeTokens(t, path, RoleAdmin)
	for mode, fine := range map[os.FileMode]bool{
		0o600: true, 0o640: true, 0o644: true, 0o400: true, 0o660: false, 0o602: false, 0o666: false,
	} {
		require.NoError(t, os.Chmod(path, mode))
		_, err := OpenTokens(path, nil)
		require.Equal(t, fine, err == nil, "%o: %v", mode, err)
	}
}

func TestTokenFileIsReloaded(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "tokens.json")
		first := writeTokens(t, path, RoleAdmin)
		log := &bytes.Buffer{}
		tokens, err := OpenTokens(path, slog.New(slog.NewTextHandler(log, nil)))
		require.NoError(t, err)
		role := func(token string) Role {
			c := tokens.all()[sha256.Sum256([]byte(token))].caller
			return c.Role
		}
		nextLook := func() { <-time.After(reload.Interval) } // by the bubble's clock
		require.Equal(t, RoleAdmin, role(first))

		require.NoError(t, os.Remove(path))
		second := writeTokens(t, path, RoleViewer)
		require.Equal(t, RoleAdmin, role(first), "the file is checked once a second at most")
		nextLook()
		require.Empty(t, role(first), "revoked")
		require.Equal(t, RoleViewer, role(second))

		require.NoError(t, os.WriteFile(path, []byte("{"), 0o600))
		nextLook()
		require.Equal(t, RoleViewer, role(second), "an invalid file changes nothing")
		require.NoError(t, os.Chmod(path, 0o666))
		nextLook()
		require.Equal(t, RoleViewer, role(second), "an unsafe file changes nothing")
		require.NoError(t, os.Remove(path))
		require.Equal(t, RoleViewer, role(second))
		nextLook()
		require.Empty(t, role(second), "taken away")
		nextLook()
		require.Empty(t, role(second))
		require.Equal(t, 1, strings.Count(log.String(), "file removed"), "logged once")
		require.NoError(t, os.WriteFile(path, []byte("{"), 0o600))
		nextLook()
		require.Empty(t, role(second), "an invalid file restores no entries")
		require.NoError(t, os.Remove(path))
		third := writeTokens(t, path, RoleOperator)
		nextLook()
		require.Equal(t, RoleOperator, role(third))
		require.Empty(t, role(second))
	})
}

func TestInvalidEntryOfTokenFileNamesItsLine(t *testing.T) {
	t.Parallel()
	_, err := parseTokens([]byte("{\"tokens\": [\n\n{\"name\": \"a\"}\n]}"))
	require.ErrorContains(t, err, "token 1 at line 3: sha256")
}
