package main

import (
	"io/fs"
	"os"
	"path"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/server"
)

func TestConfigurationShowsTextsAsTheyAre(t *testing.T) {
	t.Parallel()
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SortFlags = false
	flags.String("z-first", "on", "one of <on>|off, `quoted`, a_b, 5*5")
	flags.StringSlice("a-second", nil, "such as http://HOST:PORT (default: none)")
	page := configuration([]server.FlagGroup{{Subject: "Some | thing", Flags: flags}})
	require.Contains(t, page, "\n## Some \\| thing\n")
	require.Contains(t, page,
		"| `--z-first` | `on` | one of \\<on\\>\\|off, \\`quoted\\`, a\\_b, 5\\*5 |\n"+
			"| `--a-second` |  | such as http\\://HOST:PORT (default: none) |\n")
}

func TestEachFlagOfTheServerIsInOneGroup(t *testing.T) {
	t.Parallel()
	var grouped []string
	for _, group := range server.FlagGroups() {
		group.Flags.VisitAll(func(f *pflag.Flag) { grouped = append(grouped, f.Name) })
	}
	command, _, err := program().Find([]string{"server"})
	require.NoError(t, err)
	var all []string
	command.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		if f.Name != "help" {
			all = append(all, f.Name)
		}
	})
	require.ElementsMatch(t, all, grouped)
}

func TestManPagesAndCompletionsAreTheSameEachTime(t *testing.T) {
	t.Parallel()
	generate := func() map[string]string {
		folder := t.TempDir()
		require.NoError(t, manPages(program(), folder, time.Unix(1_700_000_000, 0).UTC()))
		require.NoError(t, completions(program(), folder))
		files := make(map[string]string)
		require.NoError(t, fs.WalkDir(os.DirFS(folder), ".", func(name string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			data, err := fs.ReadFile(os.DirFS(folder), name)
			files[path.Base(name)] = string(data)
			return err
		}))
		return files
	}
	once := generate()
	require.Contains(t, once, "keysteward-server.1")
	require.Contains(t, once["keysteward.1"], "Nov 2023")
	require.Contains(t, once, "_keysteward")
	require.Equal(t, once, generate())
}
