package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExitsOfOneRunShareASalt(t *testing.T) {
	t.Parallel()
	_, sh, _ := poolOfValidators(t)
	dir := filepath.Join(t.TempDir(), "exits")
	sh.prints(t, "keys exit --yes --pool acme --out "+dir+" --password-file "+writeFile(t, "correct horse"))
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	salts := map[string]bool{}
	vectors := map[string]bool{}
	for _, file := range files {
		text := contentOf(t, filepath.Join(dir, file.Name()))
		salts[regexp.MustCompile(`"salt":"\w+"`).FindString(text)] = true
		vectors[regexp.MustCompile(`"iv":"\w+"`).FindString(text)] = true
	}
	require.Len(t, salts, 1)
	require.Len(t, vectors, 3)
}
