package access

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEntryWithAnEmptyLimitIsIgnored(t *testing.T) {
	t.Parallel()
	for limits, field := range map[string]string{
		`"pools": []`:                          "pools",
		`"Pools": null`:                        "pools",
		`"namespaces": []`:                     "namespaces",
		`"projects": null`:                     "projects",
		`"namespaces": ["a"], "pools": []`:     "pools",
		`"namespaces": [], "pools": ["a"]`:     "namespaces",
		`"namespaces": [], "projects": ["a"]`:  "namespaces",
		`"namespaces": ["a"], "projects": []`:  "",
		`"pools": ["a"], "projects": null`:     "",
		`"projects": ["a"], "pools": []`:       "",
		`"namespaces": ["a"], "pools": ["ab"]`: "",
	} {
		entry := `"role": "admin", ` + limits + "}]}"
		users, err := parseUserRoles([]byte("{\"users\": [\n{\"group\": \"staff\", " + entry))
		require.NoError(t, err)
		certificates, err := parseCertificateRoles([]byte(`{"certificates": [{"organization": "staff", ` + entry))
		require.NoError(t, err)
		tokens, err := parseTokens(
			[]byte(`{"tokens": [{"name": "ci", "sha256": "` + strings.Repeat("ab", 32) + `", ` + entry))
		require.NoError(t, err)
		kept := []int{len(users.entries), len(certificates.entries), len(tokens.entries)}
		if field == "" {
			require.Equal(t, []int{1, 1, 1}, kept, limits)
			require.Empty(t, users.ignored)
			continue
		}
		require.Equal(t, []int{0, 0, 0}, kept, limits)
		require.Equal(t, []IgnoredEntry{{Entry: "user 1 at line 2", Field: field}}, users.ignored)
	}
}

func TestEntryWithAnEmptyConditionIsIgnored(t *testing.T) {
	t.Parallel()
	users, err := parseUserRoles([]byte(`{"users": [{"group": "staff", "email": "", "role": "admin"},
		{"email": null, "role": "admin"},
		{"group": "staff", "role": "user", "pools": []}]}`))
	require.NoError(t, err)
	require.Equal(t, []userEntry{{Group: "staff", Role: RoleUser, Pools: []string{}}}, users.entries)
	certificates, err := parseCertificateRoles(
		[]byte(`{"certificates": [{"organization": "staff", "commonName": "", "role": "admin"}]}`))
	require.NoError(t, err)
	require.Empty(t, certificates.entries)
	hash := strings.Repeat("ab", 32)
	tokens, err := parseTokens(
		[]byte(`{"tokens": [{"name": "a", "role": "admin", "expires": null, "sha256": "` + hash + `"}]}`))
	require.NoError(t, err)
	require.Empty(t, tokens.entries)
}
