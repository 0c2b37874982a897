package schedule

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/backup"
)

const (
	accessKey = "test-access"
	secretKey = "test-secret-key"
)

// text writes itself, and then fails if configured.
type text struct {
	content []byte
	err     error
}

func (x text) WriteTo(out io.Writer) (int64, error) {
	n, err := out.Write(x.content)
	return int64(n), errors.Join(err, x.err)
}

func TestFolderStoresBackups(t *testing.T) {
	t.Parallel()
	requireStores(t, NewFolder(t.TempDir()))
}

// requireStores tests the requirements for every store.
func requireStores(t *testing.T, place Store) {
	t.Helper()
	large := make([]byte, partBytes+5000) // more than one part of an upload
	_, _ = rand.Read(large)
	b := made(t, "c1", time.Now())
	require.NoError(t, place.Put(t.Context(), b.Manifest.Name(), b))
	require.NoError(t, place.Put(t.Context(), "large", text{content: large}))
	require.NoError(t, place.Put(t.Context(), "large", text{content: large}), "again")
	require.ErrorIs(t, place.Put(t.Context(), "half", text{content: large, err: errTest}), errTest)
	require.ErrorIs(t, place.Put(t.Context(), "short", text{content: large[:5], err: errTest}), errTest)
	require.ErrorIs(t, place.Put(t.Context(), "end", text{content: large[:5], err: io.ErrUnexpectedEOF}),
		io.ErrUnexpectedEOF)

	list, err := place.List(t.Context())
	require.NoError(t, err)
	sizes := map[string]int64{}
	for _, e := range list {
		sizes[e.Name] = e.Bytes
	}
	require.Equal(t, int64(len(large)), sizes["large"])
	for _, broken := range []string{"half", "short", "end"} {
		require.NotContains(t, sizes, broken, "a file is there whole or not at all")
	}
	require.Len(t, ofLineage(list, "c1"), 1)

	in, err := place.Open(t.Context(), "large")
	require.NoError(t, err)
	back, err := io.ReadAll(in)
	require.NoError(t, err)
	require.True(t, bytes.Equal(large, back))
	require.NoError(t, in.Close())
	in, err = place.Open(t.Context(), b.Manifest.Name())
	require.NoError(t, err)
	m, _, err := backup.Verify(in, b.Key())
	require.NoError(t, err)
	require.Equal(t, b.Manifest.FileID, m.FileID)
	require.NoError(t, in.Close())

	require.NoError(t, place.Remove(t.Context(), "large"))
	require.NoError(t, place.Remove(t.Context(), "large"), "nothing is there")
	list, err = place.List(t.Context())
	require.NoError(t, err)
	for _, e := range list {
		require.NotEqual(t, "large", e.Name)
	}
}

func TestFolderErrors(t *testing.T) {
	t.Parallel()
	missing := NewFolder(filepath.Join(t.TempDir(), "unmounted"))
	_, err := missing.List(t.Context())
	require.ErrorIs(t, err, ErrMissing)
	require.ErrorIs(t, missing.Put(t.Context(), "x", text{}), ErrMissing)
	_, err = missing.Open(t.Context(), "x")
	require.ErrorIs(t, err, ErrMissing)

	dir := t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, NewFolder(dir).Put(ctx, "x", text{content: make([]byte, 2<<20)}), context.Canceled)
	old := filepath.Join(dir, temporaryPrefix+"1")
	require.NoError(t, os.WriteFile(old, nil, 0o600))
	young := filepath.Join(dir, temporaryPrefix+"2")
	require.NoError(t, os.WriteFile(young, nil, 0o600))
	require.NoError(t, os.Chtimes(old, time.Time{}, time.Now().Add(-2*abandonedAfter)))
	list, err := NewFolder(dir).List(t.Context())
	require.NoError(t, err)
	require.Empty(t, list)
	require.NoFileExists(t, old)
	require.FileExists(t, young, "somebody may be writing it")
}

func TestBucketConfig(t *testing.T) {
	t.Parallel()
	for _, endpoint := range []string{
		"s3.test", "http://s3.test", "ftp://s3.test", "https://", "https://a/b", "https://u:p@a", "https://a?x=y",
	} {
		_, err := NewBucket(BucketConfig{Bucket: "backups", Endpoint: endpoint})
		require.ErrorIs(t, err, errEndpoint, endpoint)
		require.NotContains(t, err.Error(), "u:p")
	}
	for _, endpoint := range []string{
		"", "https://s3.test", "https://s3.test:9000/", "http://127.0.0.1:9000", "http://localhost:1",
	} {
		_, err := NewBucket(BucketConfig{Bucket: "backups", Endpoint: endpoint})
		require.NoError(t, err, endpoint)
	}
	_, err := NewBucket(BucketConfig{Bucket: "backups", Endpoint: "https://s3.test", CAFile: "/nowhere"})
	require.Error(t, err)
	empty := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(empty, []byte("x"), 0o600))
	_, err = NewBucket(BucketConfig{Bucket: "backups", Endpoint: "https://s3.test", CAFile: empty})
	require.ErrorContains(t, err, "no PEM")
}
