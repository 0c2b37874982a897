package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestSignerProxyFlags(t *testing.T) {
	t.Parallel()
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("access"), 0o600))
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	signer := []string{"signer-proxy", "--signer", cluster.URLs()[0]}
	for want, args := range map[string][]string{
		"--signer is required":     {"signer-proxy"},
		"--token-file is required": append(signer, "--token-file", ""),
		"--pod-uid is required":    append(signer, "--token-file", token),
		"could sign with the pod":  append(signer, "--token-file", token, "--pod-uid", "u", "--listen", ":0"),
		"expected HOST:PORT":       append(signer, "--token-file", token, "--pod-uid", "u", "--listen", "9000"),
		"--pod is required":        append(signer, "--token-file", token, "--pool", "lido"),
		"only one pool":            append(signer, "--pool", "own", "--pool", "lido"),
		"one for each pool":        append(signer, "--pool", "own,lido"),
		"is for tools":             append(signer, "--token-file", token, "--pod-uid", "u", "--operations"),
		"--keymanager-url and": append(signer, "--token-file", token, "--pod-uid", "u",
			"--keymanager-url", cluster.URLs()[0]),
		"keymanager URL": append(signer, "--token-file", token,
			"--pod-uid", "u", "--keymanager-url", "5062", "--keymanager-token-file", token),
		"needs --keymanager-url": append(signer, "--token-file", token, "--pod-uid", "u",
			"--keymanager-ca-file", token),
		"expected https://": append(signer, "--token-file", token,
			"--pod-uid", "u", "--keymanager-url", cluster.URLs()[0],
			"--keymanager-token-file", token, "--keymanager-ca-file", token),
		"given together": append(signer, "--client-cert", "a.crt"),
	} {
		got := sh.run(t, args...)
		require.Equal(t, 2, got.code, want+got.err)
		require.Contains(t, got.err, want)
	}

	lines := filepath.Join(t.TempDir(), "auth-token")
	require.NoError(t, os.WriteFile(lines, []byte("a\nb\nc\n"), 0o600))
	got := sh.run(t, append(signer, "--token-file", token, "--keymanager-url", cluster.URLs()[0],
		"--keymanager-token-file", lines)...)
	require.Regexp(t, "--keymanager-token-file: .* has 3 lines", got.err)
	require.NotContains(t, got.err, " --token-file")
}

// Some flags ignore their variables, so the unit must pass those itself.
func TestDebianUnitPassesEverySettingOfItsExample(t *testing.T) {
	t.Parallel()
	const folder = "../../cluster/deploy/debian/"
	example, err := os.ReadFile(folder + "signer-proxy.env")
	require.NoError(t, err)
	unit, err := os.ReadFile(folder + "keysteward-signer-proxy@.service")
	require.NoError(t, err)
	cmd, _, err := New("test").Find([]string{"signer-proxy"})
	require.NoError(t, err)
	settings := regexp.MustCompile(`(?m)^#(KEYSTEWARD_(\w+))=(.*)$`).FindAllStringSubmatch(string(example), -1)
	require.NotEmpty(t, settings)
	for _, setting := range settings {
		variable, value := setting[1], setting[3]
		flag := strings.ToLower(strings.ReplaceAll(setting[2], "_", "-"))
		require.NoError(t, kit.BindEnv(cmd, func(name string) (string, bool) { return value, name == variable }))
		require.NotNil(t, cmd.Flags().Lookup(flag), variable)
		if !cmd.Flags().Changed(flag) {
			require.Contains(t, string(unit), " --"+flag+"=${"+variable+"}")
		}
	}
}
