package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/backup"
)

func requireContent(t *testing.T, path string, want []byte) {
	t.Helper()
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	require.True(t, bytes.Equal(want, got), "%s has other content", path)
}

func TestBackupReplacesOnlyWhatItSupersedes(t *testing.T) {
	t.Parallel()
	with := func(change func(*backup.Manifest)) []byte {
		file, _ := backupFile(t, change)
		return file
	}
	file, m := backupFile(t)
	for name, c := range map[string]struct {
		old    []byte
		reason string
	}{
		"empty":            {nil, ""},
		"same state":       {file, ""},
		"earlier":          {with(func(m *backup.Manifest) { m.Index-- }), ""},
		"other cluster":    {with(func(m *backup.Manifest) { m.ClusterID = "lost" }), "cluster lost"},
		"other history":    {with(func(m *backup.Manifest) { m.History = "0a0b0c0d" }), "a restore lies between"},
		"higher index":     {with(func(m *backup.Manifest) { m.Index++ }), "newer"},
		"more records":     {with(func(m *backup.Manifest) { m.AuditSeq++ }), "newer"},
		"made later":       {with(func(m *backup.Manifest) { m.MadeAt = m.MadeAt.Add(time.Hour) }), "newer"},
		"later format":     {append([]byte("keysteward backup 9\n"), file[20:]...), "newer format"},
		"unknown format":   {append([]byte("keysteward backup 0\n"), file[20:]...), "cannot be compared"},
		"truncated header": {file[:40], "truncated"},
		"compressed":       {[]byte("\x1f\x8b"), "cannot be compared"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster, _ := servesBackup(t, file, m.Name(), 0)
			dir := t.TempDir()
			out := filepath.Join(dir, m.Name())
			require.NoError(t, os.WriteFile(out, c.old, 0o600))
			got := at(cluster).run(t, "backup", "--out", out, "--quiet")
			require.Zero(t, got.code, got.err)
			requireContent(t, out, file)
			if c.reason == "" {
				require.Empty(t, got.err)
				require.Equal(t, out, onlyFile(t, dir))
				return
			}
			said := regexp.MustCompile(` to (.+), because (.+)`).FindStringSubmatch(got.err)
			require.NotNil(t, said, got.err)
			requireContent(t, said[1], c.old)
			require.Contains(t, said[2], c.reason)
			_, _, scheduled := backup.ParseName(filepath.Base(said[1]))
			require.False(t, scheduled, "a schedule could delete the kept file")
		})
	}
}

func TestKeptBackupTakesNoUsedName(t *testing.T) {
	t.Parallel()
	file, m := backupFile(t)
	cluster, _ := servesBackup(t, file, m.Name(), 0)
	out := filepath.Join(t.TempDir(), "x")
	suffixes := []string{"", "-2", "-3"}
	for _, suffix := range suffixes {
		require.NoError(t, os.WriteFile(out, []byte("other"+suffix), 0o600))
		require.NoError(t, os.Chtimes(out, m.MadeAt, m.MadeAt))
		require.Zero(t, at(cluster).run(t, "backup", "--out", out).code)
	}
	for _, suffix := range suffixes {
		requireContent(t, out+".kept-20261122T120000Z"+suffix, []byte("other"+suffix))
	}
}

func TestBackupFailsIfAnotherCannotBeKept(t *testing.T) {
	t.Parallel()
	file, m := backupFile(t)
	cluster, _ := servesBackup(t, file, m.Name(), 0)
	dir := t.TempDir()
	out := filepath.Join(dir, strings.Repeat("x", 250)) // No suffix fits.
	require.NoError(t, os.WriteFile(out, []byte("other"), 0o600))
	got := at(cluster).run(t, "backup", "--out", out)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "the backup was not saved")
	requireContent(t, onlyFile(t, dir), []byte("other"))
}

func TestBackupLeavesTheTargetOfALink(t *testing.T) {
	t.Parallel()
	file, m := backupFile(t)
	cluster, asked := servesBackup(t, file, m.Name(), 0)
	dir := t.TempDir()
	toFolder := filepath.Join(dir, "to-folder")
	require.NoError(t, os.Symlink(t.TempDir(), toFolder))
	require.Equal(t, ExitUsage, at(cluster).run(t, "backup", "--out", toFolder).code)
	require.Zero(t, asked.Load())

	target := writeFile(t, "other")
	toFile := filepath.Join(dir, "to-file")
	require.NoError(t, os.Symlink(target, toFile))
	require.Zero(t, at(cluster).run(t, "backup", "--out", toFile).code)
	requireContent(t, toFile, file)
	requireContent(t, target, []byte("other"))
}
