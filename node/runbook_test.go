package node

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The runbook has every section that errors of this package and its subpackages name.
func TestRunbookHasTheNamedSections(t *testing.T) {
	t.Parallel()
	runbook, err := os.ReadFile("../docs/runbook.md")
	require.NoError(t, err)
	sections := make(map[string]bool)
	for _, heading := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(string(runbook), -1) {
		sections[strings.ReplaceAll(strings.ToLower(heading[1]), " ", "-")] = true
	}
	named := 0
	files := os.DirFS(".")
	require.NoError(t, fs.WalkDir(files, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") {
			return err
		}
		text, err := fs.ReadFile(files, path)
		for _, link := range regexp.MustCompile(`docs/runbook\.md#([a-z-]+)`).FindAllStringSubmatch(string(text), -1) {
			named++
			require.True(t, sections[link[1]], "%s names the section %s", path, link[1])
		}
		return err
	}))
	require.NotZero(t, named)
}
