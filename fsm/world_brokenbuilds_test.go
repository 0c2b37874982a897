//go:build broken

package fsm

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestModelFailsWithAnyRuleSwitchedOff(t *testing.T) {
	t.Parallel()
	for name := range brokenRules {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out, _ := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay", overlayWithout(t, name),
				"-run", "^TestRestoresInAnyHistory$", ".", "-histories", "20000").CombinedOutput()
			found := regexp.MustCompile(`history \d+: .*`).FindString(string(out))
			require.NotEmpty(t, found, "%s", out)
			require.NotContains(t, found, inconsistent, "the model must see harm in the world")
			t.Log(found)
		})
	}
}

// overlayWithout returns a file for the go command's -overlay that switches the rule off.
func overlayWithout(t *testing.T, rule string) string {
	t.Helper()
	dir := t.TempDir()
	replaced := map[string]string{}
	for _, edit := range editsWithout(rule) {
		replaced[edit.file] = filepath.Join(dir, edit.file)
		require.NoError(t, os.WriteFile(replaced[edit.file], []byte(edit.source(t)), 0o600))
	}
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": replaced})
	require.NoError(t, err)
	path := filepath.Join(dir, "overlay.json")
	require.NoError(t, os.WriteFile(path, overlay, 0o600))
	return path
}
