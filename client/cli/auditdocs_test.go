//go:build integration

package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

// runFromAuditPage runs the manual's command that begins with a text, in a folder with these files.
func runFromAuditPage(t *testing.T, start string, files map[string]string) (out, folder string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/operate/audit.md")
	require.NoError(t, err)
	line := regexp.MustCompile("(?m)^    " + start + ".*").Find(page)
	require.NotEmpty(t, line)
	folder = t.TempDir()
	for name, content := range files {
		require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte(content), 0o600))
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-c", string(line))
	cmd.Dir = folder
	printed, err := cmd.CombinedOutput()
	require.NoError(t, err, string(printed))
	return string(printed), folder
}

func TestDocumentedAuditFiltersKeepEveryRecord(t *testing.T) {
	t.Parallel()
	const logLines = "level=INFO msg=started\n{\"level\":\"DEBUG\",\"hash\":\"1f\"}\n"
	all := string(clienttest.NewAuditLog(4).Lines())
	lines := strings.SplitAfter(all, "\n")
	t.Run("for a SIEM", func(t *testing.T) {
		t.Parallel()
		out, _ := runFromAuditPage(t, "awk 1 ", map[string]string{
			"n1.jsonl": lines[0] + logLines + lines[1][:20],
			"n2.jsonl": lines[1] + lines[2],
			"n3.jsonl": lines[2] + lines[3],
		})
		require.Equal(t, all, out)
	})
	t.Run("from a container", func(t *testing.T) {
		t.Parallel()
		_, folder := runFromAuditPage(t, "grep ", map[string]string{"container.log": strings.Join(lines, logLines)})
		require.Contains(t, shell{}.prints(t, "audit verify --file "+filepath.Join(folder, "n1.jsonl")), "4 records")
	})
}
