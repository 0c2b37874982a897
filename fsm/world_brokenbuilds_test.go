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
	for name, rule := range brokenRules {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			broken := filepath.Join(t.TempDir(), rule.file)
			require.NoError(t, os.WriteFile(broken, []byte(rule.source(t)), 0o600))
			overlay, err := json.Marshal(map[string]map[string]string{"Replace": {rule.file: broken}})
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(broken+".json", overlay, 0o600))
			out, _ := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay", broken+".json",
				"-run", "^TestRestoresInAnyHistory$", ".", "-histories", "20000").CombinedOutput()
			found := regexp.MustCompile(`history \d+: .*`).FindString(string(out))
			require.NotEmpty(t, found, "%s", out)
			require.NotContains(t, found, inconsistent, "the model must see harm in the world")
			t.Log(found)
		})
	}
}
