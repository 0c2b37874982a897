package server

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
)

// sealID runs keysteward server seal-id.
func sealID(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	root := cli.New("test")
	AddCommands(root, "test")
	var out, errs bytes.Buffer
	root.SetArgs(append([]string{"server", "seal-id"}, args...))
	root.SetOut(&out)
	root.SetErr(&errs)
	return cli.Run(t.Context(), root), out.String(), errs.String()
}

func TestSealID(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	file := filepath.Join(folder, "kek")
	phrase := filepath.Join(folder, "phrase")
	require.NoError(t, os.WriteFile(file, bytes.Repeat([]byte("ab"), 32), 0o600))
	require.NoError(t, os.WriteFile(phrase, []byte("correct horse battery staple"), 0o600))
	code, out, errs := sealID(t, "--seal", "file:"+file)
	require.Zero(t, code)
	require.Empty(t, errs)
	require.Regexp(t, `^file:[0-9a-f]{16}\n$`, out)

	code, out, _ = sealID(t, "--seal", "passphrase:"+phrase, "--cluster-id", "c0ffee")
	require.Zero(t, code)
	require.Equal(t, "passphrase:ef47882a012ba64a\n", out, "as package seal has it")

	code, out, errs = sealID(t, "--seal", "passphrase:"+phrase+",file:"+file)
	require.NotZero(t, code, "a passphrase needs the cluster's ID")
	require.Contains(t, errs, "--cluster-id is required")
	require.Contains(t, out, "file:", "the other IDs are printed")

	for want, args := range map[string][]string{"--seal is required": nil, "expected file:/PATH": {"--seal", "horse"}} {
		code, _, errs = sealID(t, args...)
		require.NotZero(t, code)
		require.Contains(t, errs, want)
		require.NotContains(t, errs, "horse")
	}
}
