package interfaces_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/test/upgrade/interfaces"
)

// Some environment variables belong to no flag, so environment.txt lacks them. Their constants are
// internal to the commands, so this test finds them in the source code.
func TestReleasedVariablesWithoutFlagsStay(t *testing.T) {
	t.Parallel()
	constant := regexp.MustCompile(`= "(KEYSTEWARD_[A-Z_]+)"`)
	sources := os.DirFS(filepath.Join("..", "..", "..", "..", "client"))
	var names []string
	require.NoError(t, fs.WalkDir(sources, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(sources, path)
		for _, match := range constant.FindAllStringSubmatch(string(source), -1) {
			names = append(names, match[1])
		}
		return err
	}))
	interfaces.Check(t, "environment-without-flags.txt", names)
}
