//go:build integration

package schedule

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/porttest"
	"github.com/keysteward/keysteward/node/test/programs"
)

// gateway is a real S3 server on this machine.
type gateway struct {
	address, endpoint, credentials string
}

func newGateway(t *testing.T, flags ...string) *gateway {
	t.Helper()
	versitygw := programs.Path(t, "versitygw")
	dir := t.TempDir()
	for _, sub := range []string{"data", "meta"} {
		require.NoError(t, os.Mkdir(filepath.Join(dir, sub), 0o700))
	}
	address := porttest.Reserve(t).String()
	out, err := os.Create(filepath.Join(dir, "log"))
	require.NoError(t, err)
	server := exec.Command(versitygw, slices.Concat([]string{"--access", accessKey, "--secret", secretKey, "--port", address}, flags,
		[]string{"posix", "--sidecar", filepath.Join(dir, "meta"), filepath.Join(dir, "data")})...)
	server.Stdout = out
	server.Stderr = out
	require.NoError(t, server.Start())
	t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait()
		_ = out.Close()
		if text, err := os.ReadFile(out.Name()); err == nil && t.Failed() {
			t.Logf("%s", text)
		}
	})
	g := &gateway{address: address, endpoint: "http://" + address, credentials: filepath.Join(dir, "credentials")}
	require.NoError(t, os.WriteFile(g.credentials,
		[]byte("[default]\naws_access_key_id = "+accessKey+"\naws_secret_access_key = "+secretKey+"\n"), 0o600))
	return g
}

// open waits until the server runs, and creates the bucket.
func (g *gateway) open(t *testing.T, o minio.Options) *gateway {
	t.Helper()
	o.Creds = credentials.NewStaticV4(accessKey, secretKey, "")
	admin, err := minio.New(g.address, &o)
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		return admin.MakeBucket(t.Context(), "backups", minio.MakeBucketOptions{}) == nil
	}, 20*time.Second, 50*time.Millisecond)
	return g
}

func (g *gateway) bucket(t *testing.T, change ...func(*BucketConfig)) *Bucket {
	t.Helper()
	cfg := BucketConfig{
		Bucket: "backups", Prefix: "a/b", Endpoint: g.endpoint, Region: "us-east-1", PathStyle: true, CredentialsFile: g.credentials,
	}
	for _, f := range change {
		f(&cfg)
	}
	b, err := NewBucket(cfg)
	require.NoError(t, err)
	return b
}

func TestBucketStoresBackups(t *testing.T) {
	t.Parallel()
	g := newGateway(t).open(t, minio.Options{})
	for name, prefix := range map[string]string{"with a prefix": "a/b", "without": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			requireStores(t, g.bucket(t, func(c *BucketConfig) { c.Prefix = prefix }))
		})
	}
}

func TestScheduleIntoABucket(t *testing.T) {
	t.Parallel()
	b := newGateway(t).open(t, minio.Options{}).bucket(t)
	s, stop := run(t, Config{Store: b, Every: time.Hour, Keep: 2}, "c1")
	defer stop()
	require.Eventually(t, func() bool { return s.Status().Last.Name != "" }, 20*time.Second, 10*time.Millisecond)
	list, err := b.List(t.Context())
	require.NoError(t, err)
	require.Len(t, ofLineage(list, "c1"), 1)
	require.Equal(t, "s3://backups/a/b", s.Status().To)
}

func TestBucketTroubles(t *testing.T) {
	t.Parallel()
	g := newGateway(t).open(t, minio.Options{})
	wrong := filepath.Join(t.TempDir(), "wrong")
	require.NoError(t, os.WriteFile(wrong, []byte("[default]\naws_access_key_id = "+accessKey+"\naws_secret_access_key = another\n"), 0o600))
	broken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(broken.Close)
	closed := "http://" + porttest.Reserve(t).String()
	for name, c := range map[string]struct {
		change func(*BucketConfig)
		want   error
	}{
		"no bucket":      {func(c *BucketConfig) { c.Bucket = "another" }, ErrMissing},
		"wrong secret":   {func(c *BucketConfig) { c.CredentialsFile = wrong }, ErrDenied},
		"no credentials": {func(c *BucketConfig) { c.CredentialsFile = "/nowhere" }, ErrDenied},
		"closed port":    {func(c *BucketConfig) { c.Endpoint = closed }, ErrAway},
		"a broken one":   {func(c *BucketConfig) { c.Endpoint = broken.URL }, ErrAway},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := g.bucket(t, c.change)
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			_, err := b.List(ctx)
			require.ErrorIs(t, err, c.want)
			require.ErrorIs(t, b.Put(ctx, "x", text{content: []byte("x")}), c.want)
			require.NotContains(t, err.Error(), "another\n")
		})
	}
}
