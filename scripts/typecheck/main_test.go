package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCallThatOnlyLinuxHasIsFoundInATest(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":    "module example\n",
		"a_test.go": "package a\nimport \"syscall\"\nfunc thread() int { return syscall.Gettid() }\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	require.NoError(t, check(t.Context(), dir, "linux/amd64", "."))
	require.ErrorContains(t, check(t.Context(), dir, "darwin/arm64", "."), "undefined: syscall.Gettid")
}
