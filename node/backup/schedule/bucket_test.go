//go:build integration

package schedule

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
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
	server := exec.Command(versitygw,
		slices.Concat([]string{"--access", accessKey, "--secret", secretKey, "--port", address}, flags,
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
		Bucket:          "backups",
		Prefix:          "a/b",
		Endpoint:        g.endpoint,
		Region:          "us-east-1",
		PathStyle:       true,
		CredentialsFile: g.credentials,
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

func TestFolderInABucketIsApart(t *testing.T) {
	t.Parallel()
	requireApart(t, newGateway(t).open(t, minio.Options{}).bucket(t))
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

func TestBucketErrors(t *testing.T) {
	t.Parallel()
	g := newGateway(t).open(t, minio.Options{})
	wrong := filepath.Join(t.TempDir(), "wrong")
	require.NoError(t, os.WriteFile(wrong,
		[]byte("[default]\naws_access_key_id = "+accessKey+"\naws_secret_access_key = another\n"), 0o600))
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

// authority is a certificate authority for test servers.
type authority struct {
	file string // of its certificate
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newAuthority(t *testing.T, name string) *authority {
	t.Helper()
	a := &authority{file: filepath.Join(t.TempDir(), "ca.crt")}
	a.cert, a.key = a.issue(t, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}, a.file)
	return a
}

// server creates certificate and key for a server on loopback.
func (a *authority) server(t *testing.T) (cert, key string) {
	t.Helper()
	dir := t.TempDir()
	cert = filepath.Join(dir, "tls.crt")
	key = filepath.Join(dir, "tls.key")
	_, secret := a.issue(t, &x509.Certificate{
		Subject: pkix.Name{CommonName: "s3"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}, cert)
	der, err := x509.MarshalPKCS8PrivateKey(secret)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600))
	return cert, key
}

// issue signs a certificate and writes it to a file. The first one is the authority's own.
func (a *authority) issue(
	t *testing.T, template *x509.Certificate, file string,
) (*x509.Certificate, *ecdsa.PrivateKey) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template.SerialNumber = big.NewInt(time.Now().UnixNano())
	template.NotBefore = time.Now().Add(-time.Hour)
	template.NotAfter = time.Now().Add(time.Hour)
	parent := a.cert
	signer := a.key
	if parent == nil {
		parent = template
		signer = key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return cert, key
}

// Backups go only to an S3 server whose certificate the CA in CAFile issued. The error for other
// servers names the certificate, and does not call them unreachable.
func TestBucketOverTLS(t *testing.T) {
	t.Parallel()
	right := newAuthority(t, "right")
	wrong := newAuthority(t, "wrong")
	cert, key := right.server(t)
	g := newGateway(t, "--cert", cert, "--key", key)
	g.endpoint = "https://" + g.address
	trusted := x509.NewCertPool()
	trusted.AddCert(right.cert)
	admin := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted, MinVersion: tls.VersionTLS12}}
	t.Cleanup(admin.CloseIdleConnections)
	g.open(t, minio.Options{Secure: true, Transport: admin})

	b := g.bucket(t, func(c *BucketConfig) { c.CAFile = right.file })
	s, stop := run(t, Config{Store: b, Every: time.Hour}, "c1")
	defer stop()
	require.Eventually(t, func() bool { return s.Status().Last.Name != "" }, 20*time.Second,
		10*time.Millisecond, "%+v", s.Status())
	list, err := b.List(t.Context())
	require.NoError(t, err)
	require.Len(t, ofLineage(list, "c1"), 1)

	for name, ca := range map[string]string{"another authority": wrong.file, "the system's": ""} {
		b := g.bucket(t, func(c *BucketConfig) { c.CAFile = ca })
		_, err := b.List(t.Context())
		require.ErrorIs(t, err, ErrUntrusted, name)
		require.ErrorContains(t, err, "--backup-s3-ca-file", name)
		require.ErrorContains(t, err, "x509: certificate signed by unknown authority", name)
		require.Equal(t, ReasonUntrusted, reasonOf(err))
		require.ErrorIs(t, b.Put(t.Context(), "x", text{content: []byte("x")}), ErrUntrusted, name)
	}
}
