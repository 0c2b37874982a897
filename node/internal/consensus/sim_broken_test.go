//go:build broken

package consensus

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// Without its rule, a script can still pass by the luck of the library's timeouts, so it is repeated.
func TestElectionScriptsFailWithoutTheirRules(t *testing.T) {
	t.Parallel()
	for name, s := range scripts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			broken := filepath.Join(t.TempDir(), s.without.file)
			require.NoError(t, os.WriteFile(broken, []byte(s.without.source(t)), 0o600))
			overlay, err := json.Marshal(map[string]map[string]string{"Replace": {s.without.file: broken}})
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(broken+".json", overlay, 0o600))
			out, _ := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay", broken+".json",
				"-cpu", "1", "-count", "100", "-failfast", "-run", "^TestElectionScripts$/^"+name+"$", ".").CombinedOutput()
			found := regexp.MustCompile(`the judge objects: .*`).FindString(string(out))
			require.NotEmpty(t, found, "%s", out)
			t.Log(found)
		})
	}
}
