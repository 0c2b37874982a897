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

	"github.com/keysteward/keysteward/node/backup"
)

func TestBackupsNameTheirKEKs(t *testing.T) {
	t.Parallel()
	store := NewFolder(t.TempDir())
	at := time.Unix(1e9, 0)
	put := func(clusterID, history, wraps string) {
		at = at.Add(time.Hour)
		b := made(t, clusterID, at)
		b.Manifest.History = history
		b.Manifest.Keyring = []byte(`{"wraps":{` + wraps + `}}`)
		require.NoError(t, store.Put(t.Context(), b.Manifest.Name(), b))
	}
	require.NoError(t, store.Put(t.Context(), made(t, "c1", at).Manifest.Name(), strings.NewReader("overwritten")))
	put("c1", "", `"file:aa":"AA=="`) // the first version of keyrings
	put("c1", "0a0b0c0d", `"file:bb":{},"file:aa":{}`)
	put("c11", "", `"file:cc":{}`)

	files, err := Files(t.Context(), store, "c1")
	require.NoError(t, err)
	require.Len(t, files, 3)
	require.Equal(t, []string{"file:aa", "file:bb"}, files[0].Manifest.KeyIDs())
	require.Equal(t, []string{"file:aa"}, files[1].Manifest.KeyIDs())
	require.ErrorIs(t, files[2].Err, backup.ErrNotABackup)

	files, err = Files(t.Context(), store, AllClusters)
	require.NoError(t, err)
	require.Len(t, files, 4)
	require.Equal(t, "c11", files[0].Manifest.ClusterID)
}

func TestWrongClockDoesNotPutAnOldStateFirst(t *testing.T) {
	t.Parallel()
	type stored struct {
		history string
		days    int
		index   uint64
	}
	const restored = "0a0b0c0d"
	for name, want := range map[string][]stored{
		"the date is in the future":   {{"", -1, 30}, {"", 30, 20}, {"", -3, 10}},
		"the date has since passed":   {{"", -2, 30}, {"", -1, 20}},
		"the newest has a bad date":   {{"", 30, 30}, {"", -1, 20}},
		"it is from before a restore": {{restored, -1, 5}, {"", -3, 30}, {"", 30, 20}},
	} {
		store := NewFolder(t.TempDir())
		var names []string
		for _, s := range want {
			m := backup.Manifest{
				ClusterID: "c1", History: s.history, Index: s.index, MadeAt: time.Now().UTC().AddDate(0, 0, s.days),
			}
			names = append(names, m.Name())
			require.NoError(t, store.Put(t.Context(), m.Name(), strings.NewReader("x")))
		}
		files, err := Files(t.Context(), store, AllClusters)
		require.NoError(t, err)
		require.Len(t, files, len(names), name)
		for i, f := range files {
			require.Equal(t, names[i], f.Name, name)
		}
	}
}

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
