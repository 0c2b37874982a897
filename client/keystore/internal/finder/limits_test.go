package finder

import (
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Package keystore tests layouts and formats, because it can decrypt what was found.

func TestLimitsAreReportedBeforeAFileIsRead(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "b", "c"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "a"), nil, 0o600))
	for l, want := range map[limits]error{
		{files: 3, depth: 2}: nil,
		{files: 2, depth: 2}: ErrLimit,
		{files: 3, depth: 1}: ErrLimit,
	} {
		read := false
		_, err := newFinder(l).find(t.Context(), dir, func(int, int) { read = true })
		require.ErrorIs(t, err, want)
		require.Equal(t, want == nil, read)
	}
}

func TestArchivesShareOneLimit(t *testing.T) {
	t.Parallel()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write(make([]byte, 600<<10))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	dir := t.TempDir()
	for _, name := range []string{"a.gz", "b.gz", "c.gz"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), packed.Bytes(), 0o600))
	}
	result, err := newFinder(limits{files: 10, unpacked: 1 << 20}).find(t.Context(), dir, func(int, int) {})
	require.NoError(t, err)
	require.Len(t, result.Others, 4)
	require.Equal(t, Harmless, result.Others[0].Kind)
	for _, other := range result.Others[2:] {
		require.Equal(t, Other{
			Name:   other.Name,
			Kind:   Unavailable,
			Reason: "archives contain more than 1 MiB: unpack it first",
		}, other)
	}
}

func TestFilesOnDiskAreNotKeptInMemory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("../../testdata")))
	history := `{"data":[{"pubkey":"0x","signed_blocks":[` + strings.Repeat(`{"slot":"1"},`, 10_000) +
		`{}]}],"metadata":{}}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "history"), []byte(history), 0o600))
	result, err := Find(t.Context(), dir, func(int, int) {})
	require.NoError(t, err)
	require.Equal(t, Source{Name: filepath.Join(dir, "pbkdf2.json")}, result.Keys[0].Source)
	require.Equal(t, []Source{{Name: filepath.Join(dir, "history")}}, result.Histories)
}
