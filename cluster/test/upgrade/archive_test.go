//go:build integration

package upgrade

import (
	"archive/tar"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
)

// window is the compression window in bytes. It is large enough to find the data that all three
// nodes have, which is most of it.
const window = 64 << 20

// unpack extracts an archive into a folder.
func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	file, err := os.Open(archive)
	require.NoError(t, err)
	defer file.Close()
	plain, err := zstd.NewReader(file, zstd.WithDecoderMaxWindow(window))
	require.NoError(t, err)
	defer plain.Close()
	for in := tar.NewReader(plain); ; {
		header, err := in.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		require.NoError(t, err)
		require.True(t, filepath.IsLocal(header.Name), header.Name)
		path := filepath.Join(dir, header.Name) //nolint:gosec // checked by IsLocal
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		content, err := io.ReadAll(in)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, content, fs.FileMode(header.Mode)&fs.ModePerm))
	}
}
