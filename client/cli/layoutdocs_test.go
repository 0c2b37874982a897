package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/client/keystore"
)

func TestDocumentedClientFlagsNameWhatAllocateWrites(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/validators.md")
	require.NoError(t, err)
	cluster := clienttest.Start(t, 1)
	for _, layout := range keystore.Layouts() {
		row := regexp.MustCompile("(?m)^\\| `" + string(layout) + "` \\|.* import .*").Find(page)
		paths := regexp.MustCompile(`[=:]keys([/\w-]*)`).FindAllSubmatch(row, -1)
		require.NotEmpty(t, paths, "no flags for %s", layout)
		out := filepath.Join(t.TempDir(), "keys")
		got := at(cluster).run(t, allocateArgs(out, string(layout), "1", string(layout))...)
		require.Zero(t, got.code, got.err)
		for _, path := range paths {
			_, err := os.Stat(out + string(path[1]))
			require.NoError(t, err, layout)
		}
	}
}
