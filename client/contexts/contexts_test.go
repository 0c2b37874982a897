package contexts

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/node/textfile/texttest"
)

const sample = `current-context: prod
color: blue
contexts:
- name: prod
  servers: [https://127.0.0.1:1]
  token-file: token
  proxy: none
`

func TestReadAcceptsWhatEditorsSave(t *testing.T) {
	t.Parallel()
	for name, text := range texttest.Forms(t, sample) {
		path := texttest.File(t, text)
		f, err := Read(path)
		require.NoError(t, err, name)
		c, _ := f.Get(f.Current)
		require.Equal(t, filepath.Join(filepath.Dir(path), "token"), c.TokenFile, name)
	}
}

func TestInvalidFilesAreExplainedAndKept(t *testing.T) {
	t.Parallel()
	for text, says := range map[string]string{
		"contexts: [":                            "invalid YAML",
		"kind: Config":                           "a Kubernetes file",
		"contexts: [{name: a, server: b}]":       "no list of servers",
		"contexts: [{name: ../a, servers: [b]}]": "context name",
		sample + "- {name: prod, servers: [b]}":  "duplicate context",
	} {
		path := texttest.File(t, text)
		err := Update(t.Context(), path, func(*File) error { return nil })
		require.ErrorContains(t, err, says)
		require.ErrorContains(t, err, path)
		kept, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, text, string(kept))
	}
	for name, text := range texttest.Broken() {
		_, err := Read(texttest.File(t, text))
		require.False(t, texttest.Leaks(fmt.Sprint(err)), "%s: %v", name, err)
	}
}

func TestUpdatesKeepEachOtherLinksAndUnknownFields(t *testing.T) {
	t.Parallel()
	target := texttest.File(t, sample)
	link := filepath.Join(t.TempDir(), "config")
	require.NoError(t, os.Symlink(target, link))
	var all errgroup.Group
	for i := range 8 {
		all.Go(func() error {
			return Update(t.Context(), link, func(f *File) error {
				f.Set(Context{Name: fmt.Sprint("c", i), Servers: []string{"s"}})
				return nil
			})
		})
	}
	require.NoError(t, all.Wait())
	f, err := Read(target)
	require.NoError(t, err)
	require.Len(t, f.Contexts, 9)
	require.Equal(t, "blue", f.Unknown["color"])
	require.Equal(t, "none", f.Contexts[0].Unknown["proxy"])
}

func TestTokenOfOtherServersGetsAnotherFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "new", "config")
	store := func(server string) string {
		c := Context{Name: "prod", Servers: []string{server}}
		require.NoError(t, Update(t.Context(), path, func(f *File) error {
			err := f.StoreToken(&c, "secret")
			f.Set(c)
			return err
		}))
		return c.TokenFile
	}
	first := store("a")
	require.Equal(t, first, store("a"))
	for _, file := range []string{store("b"), path} {
		info, err := os.Stat(file)
		require.NoError(t, err)
		require.EqualValues(t, 0o600, info.Mode())
	}
	require.NoFileExists(t, first)
}
