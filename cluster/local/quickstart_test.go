package local

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestQuickstartSetsOnlyFlagsThatAreNotGiven(t *testing.T) {
	t.Parallel()
	var o Options
	cmd := new(cobra.Command)
	bind(cmd, &o)
	require.NoError(t, cmd.ParseFlags([]string{"--dir", "here", "--examples", "0"}))
	require.Zero(t, o.initialETH(), "without --quickstart, the account has plenty")

	require.NoError(t, useQuickstart(cmd.Flags(), &o))

	require.Equal(t, []any{"here", "local", 0, 2, 3}, []any{o.Dir, o.Context, o.Examples, o.Validators, o.Shared})
	require.EqualValues(t, (100+4+6)*32+1, o.initialETH())
	o.Examples = 1000
	require.EqualValues(t, (100+2000+4+6)*32+1, o.initialETH())
	o.FundingETH = 70
	require.EqualValues(t, 70, o.initialETH())
}

func TestDefaultFolderLeavesOtherProgramsAlone(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		file            string
		isHome, isLocal bool
	}{
		"empty folder":          {isLocal: true},
		"other files":           {file: "thesis", isLocal: true},
		"earlier start":         {file: ".local/" + settingsFile, isLocal: true},
		"interrupted start":     {file: ".local/" + lockFile, isLocal: true},
		"earlier start at home": {file: ".local/" + settingsFile, isHome: true, isLocal: true},
		"new home":              {isHome: true},
		"another home":          {file: ".local/share/history"},
		"a file has the name":   {file: ".local"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			working := t.TempDir()
			home := t.TempDir()
			if c.isHome {
				home = working
			}
			if c.file != "" {
				_, err := readOrCreateFile(filepath.Join(working, c.file), randomHex)
				require.NoError(t, err)
			}
			want := filepath.Join(home, ".keysteward", "local")
			if c.isLocal {
				want = filepath.Join(working, ".local")
			}
			require.Equal(t, want, defaultDirIn(working, home))
		})
	}
}

func TestDefaultFolderAvoidsAnUnwritableFolder(t *testing.T) {
	t.Parallel()
	// Root can write to a read-only folder, but not to a deleted one.
	deleted := filepath.Join(t.TempDir(), "deleted")
	require.Equal(t, "/home/a/.keysteward/local", defaultDirIn(deleted, "/home/a"))
}

func TestQuickstartReplacesOnlyPortsThatAreNotGiven(t *testing.T) {
	t.Parallel()
	l, err := listen(t)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	taken := Port{Number: l.Addr().(*net.TCPAddr).Port}
	o := Options{APIPort: taken, RaftPort: taken, ChainPort: taken, quickstart: true}

	p, err := chooseAndRelease(t, o, &dataFolder{isNew: true}, 1)
	require.NoError(t, err)
	require.NotContains(t, []int{p.API[0], p.Raft[0], p.Chain}, taken.Number)

	_, err = chooseAndRelease(t, o, folderWithPorts(ports{API: p.API, Raft: []int{taken.Number}}), 1)
	require.ErrorContains(t, err, "an existing cluster cannot change its ports")
	o.APIPort.Given = true
	_, err = chooseAndRelease(t, o, &dataFolder{isNew: true}, 1)
	require.ErrorIs(t, err, ErrPort)
}

func TestManualIsFoundNearTheProgram(t *testing.T) {
	t.Parallel()
	const page = "docs/page.md"
	for _, manual := range []string{"share/doc/keysteward", "."} {
		prefix := t.TempDir()
		binary := filepath.Join(prefix, "bin", "keysteward")
		require.Equal(t, page+" in Keysteward's source", manualPage(binary, page))
		path := filepath.Join(prefix, manual, page)
		require.NoError(t, os.MkdirAll(path, folderMode))
		require.Equal(t, path, manualPage(binary, page))
	}
}
