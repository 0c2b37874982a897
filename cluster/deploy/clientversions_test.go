package deploy

import (
	"io/fs"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExamplesPinTheDocumentedClientVersions(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/validators/validators.md")
	require.NoError(t, err)
	examples := os.DirFS("validators")
	images := 0
	require.NoError(t, fs.WalkDir(examples, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(examples, path)
		for _, image := range regexp.MustCompile(`image: (\S+/\S+:\S+)`).FindAllSubmatch(text, -1) {
			images++
			require.Contains(t, string(page), "`"+string(image[1])+"`", path)
		}
		return err
	}))
	require.Positive(t, images)
}
