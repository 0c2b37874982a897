package schedule

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// hangingStore ignores the context, as a network folder does.
type hangingStore struct {
	Store

	until <-chan struct{}
}

func (s hangingStore) Open(context.Context, string) (io.ReadCloser, error) {
	<-s.until
	return nil, os.ErrDeadlineExceeded
}

func TestReadingAStoredBackup(t *testing.T) {
	t.Parallel()
	read := func(store Store, name string, stall time.Duration) (string, error) {
		in := Read(t.Context(), store, name, stall)
		defer func() { _ = in.Close() }()
		content, err := io.ReadAll(in)
		return string(content), err
	}
	outside := t.TempDir()
	store := NewFolder(filepath.Join(outside, "backups"))
	require.NoError(t, os.Mkdir(store.String(), 0o700))
	name := made(t, "c1", time.Unix(1e9, 0)).Manifest.Name()
	require.NoError(t, os.WriteFile(filepath.Join(outside, name), []byte("outside"), 0o600))
	for _, absent := range []string{name, "keysteward-x/../../" + name, ".."} {
		_, err := read(store, absent, time.Hour)
		require.ErrorIs(t, err, ErrMissing, absent)
	}

	require.NoError(t, store.Put(t.Context(), name, strings.NewReader("content")))
	content, err := read(store, name, time.Hour)
	require.NoError(t, err)
	require.Equal(t, "content", content)

	_, err = read(hangingStore{store, t.Context().Done()}, name, time.Millisecond)
	require.ErrorIs(t, err, ErrRead)
	require.ErrorIs(t, err, ErrAway)
}

func TestNodesLearnOfTheNewestBackup(t *testing.T) {
	t.Parallel()
	s, stop := run(t, Config{Store: NewFolder(filepath.Join(t.TempDir(), "absent")), Every: time.Hour}, "c1")
	defer stop()
	now := time.Now()
	s.Learn(Entry{Name: "newest", MadeAt: now})
	s.Learn(Entry{Name: "older", MadeAt: now.Add(-time.Hour)})
	s.Learn(Entry{Name: "by a wrong clock", MadeAt: now.Add(time.Hour)})
	require.Equal(t, "newest", s.Status().Last.Name)
}
