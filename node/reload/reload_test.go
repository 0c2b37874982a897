package reload

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

//nolint:paralleltest // All concerns the whole process
func TestValueFollowsItsFile(t *testing.T) {
	timetest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		log := new(bytes.Buffer)
		path := filepath.Join(dir, "number")
		write := func(path, text string) {
			// always with the same time, as files of some images and stores have
			require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
			require.NoError(t, os.Chtimes(path, time.Unix(1, 0), time.Unix(1, 0)))
		}
		write(path, "1")
		v, err := Watch("number", slog.New(slog.NewTextHandler(log, nil)), func(files *Files) (int, error) {
			files.Add(path)
			text, _ := os.ReadFile(path)
			return strconv.Atoi(string(text))
		})
		require.NoError(t, err)
		later := func() int { <-time.After(Interval); return v.Current() }

		write(path, "22")
		require.Equal(t, 1, v.Current(), "not checked yet")
		require.Equal(t, 22, later())
		write(path+".new", "33")
		require.NoError(t, os.Symlink(path+".new", path+".link"))
		require.NoError(t, os.Rename(path+".link", path))
		require.Equal(t, 33, later())
		write(path, "44")
		require.Equal(t, 33, later(), "same file, size and time")
		All()
		require.Equal(t, 44, v.Current())

		write(path, "mistake")
		require.Equal(t, 44, later())
		require.Equal(t, 44, later())
		require.Equal(t, 1, strings.Count(log.String(), "previous version stays in use"))
		require.NoError(t, os.Remove(path))
		require.Equal(t, 44, later())
		write(path, "5")
		require.Equal(t, 5, later())
	})
}

//nolint:paralleltest // All concerns the whole process
func TestPipeIsReadOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(path, 0o600))
	var files Files
	files.Add(path)
	All()
	require.False(t, files.Changed())
}
