package schedule

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/reload"
	"github.com/keysteward/keysteward/node/textfile"
)

// BucketConfig configures an S3-compatible bucket.
type BucketConfig struct {
	// Bucket is the name of the bucket. Prefix precedes all object names, and has no slash at
	// either end.
	Bucket, Prefix string
	// Endpoint is the server's URL. If it is empty, AWS is used. Plain http is allowed on loopback
	// only.
	Endpoint string
	// Region is the region of the bucket. If it is empty, the client asks the server.
	Region string
	// PathStyle puts the bucket into the URL's path instead of the host name.
	PathStyle bool
	// CredentialsFile is an AWS shared credentials file (INI), and Profile selects a section in it.
	// The file is read again when it changes. Without a file, the variables AWS_ACCESS_KEY_ID,
	// AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN apply, or else the IAM role of the machine or
	// pod.
	CredentialsFile, Profile string
	// CAFile contains the endpoint's certificate authorities in PEM. If it is empty, the system's
	// authorities are used.
	CAFile string
	// Logger reports changes of CAFile. It may be nil.
	Logger *slog.Logger

	// roleEndpoint replaces AWS's STS and the machine's metadata service in tests.
	roleEndpoint string
}

// partBytes is the size of each part of an upload. One part at a time is kept in memory. With S3's
// maximum of 10,000 parts, a backup can have 160 GB.
const partBytes = 16 << 20

// Bucket stores backups in an existing S3-compatible bucket.
type Bucket struct {
	cfg    BucketConfig
	client *minio.Client
}

var errEndpoint = errors.New("expected https://HOST[:PORT], or http:// on loopback")

// NewBucket returns a store for the bucket. It checks the configuration, but does not connect.
func NewBucket(cfg BucketConfig) (*Bucket, error) {
	endpoint := "s3.amazonaws.com"
	secure := true
	if cfg.Endpoint != "" {
		u, err := url.Parse(cfg.Endpoint)
		onlyHost := err == nil && u.Host != "" &&
			strings.Trim(u.Path, "/") == "" && u.RawQuery == "" && u.User == nil
		if !onlyHost || !outside.IsConfidential(u) {
			return nil, fmt.Errorf("endpoint of the bucket: %w", errEndpoint)
		}
		endpoint = u.Host
		secure = u.Scheme == "https"
	}
	lookup := minio.BucketLookupAuto
	if cfg.PathStyle {
		lookup = minio.BucketLookupPath
	}
	load := func(files *reload.Files) (reload.Transport, error) {
		files.Add(cfg.CAFile)
		return cfg.transport(secure)
	}
	transport, err := reload.NewTransport("--backup-s3-ca-file", cfg.Logger, load)
	if err != nil {
		return nil, err
	}
	client, err := minio.New(endpoint, &minio.Options{
		Creds: cfg.credentials(), Secure: secure, Region: cfg.Region, BucketLookup: lookup, MaxRetries: 3,
		Transport: outside.Transport(transport),
	})
	if err != nil {
		return nil, fmt.Errorf("bucket %s: %w", cfg.Bucket, err)
	}
	return &Bucket{cfg: cfg, client: client}, nil
}

// transport returns the default transport of minio-go with the configured certificate authorities.
func (c *BucketConfig) transport(secure bool) (*http.Transport, error) {
	t, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, fmt.Errorf("connections to the bucket: %w", err)
	}
	if c.CAFile == "" || !secure {
		return t, nil
	}
	t.TLSClientConfig.RootCAs, err = textfile.ReadAuthorities(c.CAFile)
	if err != nil {
		return nil, fmt.Errorf("certificate authorities of the bucket: %w", err)
	}
	return t, nil
}

func (c *BucketConfig) credentials() *credentials.Credentials {
	if c.CredentialsFile != "" {
		return credentials.New(&fileCredentials{path: c.CredentialsFile, profile: c.Profile})
	}
	env, err := new(credentials.EnvAWS).RetrieveWithCredContext(nil)
	if err == nil && env.AccessKeyID != "" && env.SecretAccessKey != "" {
		return credentials.NewEnvAWS()
	}
	client := &http.Client{Transport: outside.SameServer(nil), Timeout: 10 * time.Second}
	return credentials.New(roleCredentials{&credentials.IAM{Endpoint: c.roleEndpoint, Client: client}})
}

// roleCredentials gets the credentials of an IAM role, and reports why the role cannot be assumed.
// The provider chain of minio-go would drop that error and send unsigned requests.
type roleCredentials struct{ *credentials.IAM }

// RetrieveWithCredContext implements credentials.Provider.
func (r roleCredentials) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	v, err := r.IAM.RetrieveWithCredContext(cc)
	if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "") {
		r.SetExpiration(time.Time{}, 0)
		err = errors.New("the response contains no access key")
	}
	if err == nil {
		return v, nil
	}
	role := "the IAM role of this machine or pod"
	if arn := os.Getenv("AWS_ROLE_ARN"); arn != "" && os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "" {
		role = "the role " + arn
	}
	// The cause is not wrapped, because a network error here would be mistaken for an unreachable
	// bucket.
	return v, fmt.Errorf("%w: cannot assume %s: %v; correct the role, or set --backup-s3-credentials-file, "+
		"or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", errNoCredentials, role, err)
}

// fileCredentials provides the credentials in a file. It rereads the file whenever the file
// changes. It also rereads it every few minutes, because the file can specify a credential_process,
// whose credentials expire.
type fileCredentials struct {
	path, profile string
	readAt        time.Time
	seen          reload.Files
}

const credentialsLifetime = 5 * time.Minute

// Retrieve implements credentials.Provider.
func (f *fileCredentials) Retrieve() (credentials.Value, error) {
	f.seen = reload.Files{}
	f.readAt = time.Time{}
	f.seen.Add(f.path)
	v, err := readCredentials(f.path, f.profile)
	if err != nil {
		return v, fmt.Errorf("%w: credentials file %s: %w", ErrDenied, f.path, err)
	}
	f.readAt = time.Now()
	return v, nil
}

// RetrieveWithCredContext implements credentials.Provider.
func (f *fileCredentials) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return f.Retrieve()
}

// IsExpired implements credentials.Provider.
func (f *fileCredentials) IsExpired() bool {
	return time.Since(f.readAt) > credentialsLifetime || f.seen.Changed()
}

// String implements Store.
func (b *Bucket) String() string { return "s3://" + path.Join(b.cfg.Bucket, b.cfg.Prefix) }

// Below implements Store.
func (b *Bucket) Below(name string) Store {
	below := *b
	below.cfg.Prefix = b.object(name)
	return &below
}

func (b *Bucket) object(name string) string { return path.Join(b.cfg.Prefix, name) }

// Put implements Store. An interrupted upload creates no object.
func (b *Bucket) Put(ctx context.Context, name string, content io.WriterTo) error {
	in, out := io.Pipe()
	written := make(chan error, 1)
	// The goroutine ends at the latest when the pipe is closed. Put waits for it by receiving from
	// written.
	go func() {
		_, err := content.WriteTo(out)
		written <- err
		_ = out.CloseWithError(err)
	}()
	_, err := b.client.PutObject(ctx, b.cfg.Bucket, b.object(name), in, -1, minio.PutObjectOptions{
		ContentType: "application/octet-stream", PartSize: partBytes, SendContentMd5: true,
	})
	// Unblock the writer in case the upload has failed.
	_ = in.CloseWithError(context.Canceled)
	if writeErr := <-written; writeErr != nil && !errors.Is(writeErr, context.Canceled) {
		// An error of the writer is the cause of the upload's error, so it takes precedence.
		return writeErr
	}
	return bucketError(err)
}

// Open implements Store.
func (b *Bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	o, err := b.client.GetObject(ctx, b.cfg.Bucket, b.object(name), minio.GetObjectOptions{})
	if err != nil {
		return nil, bucketError(err)
	}
	return o, nil
}

// List implements Store.
func (b *Bucket) List(ctx context.Context) ([]Entry, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // Canceling ends the goroutine of ListObjects.
	prefix := b.cfg.Prefix
	if prefix != "" {
		prefix += "/"
	}
	var list []Entry
	for o := range b.client.ListObjects(ctx, b.cfg.Bucket, minio.ListObjectsOptions{Prefix: prefix}) {
		if o.Err != nil {
			return nil, bucketError(o.Err)
		}
		list = append(list, Entry{Name: strings.TrimPrefix(o.Key, prefix), Bytes: o.Size})
	}
	return list, nil
}

// Remove implements Store.
func (b *Bucket) Remove(ctx context.Context, name string) error {
	return bucketError(b.client.RemoveObject(ctx, b.cfg.Bucket, b.object(name), minio.RemoveObjectOptions{}))
}

// Reason implements Store.
func (b *Bucket) Reason(err error) error { return bucketError(err) }

// bucketError wraps an error of the server or the connection in the matching error of this package,
// such as [ErrDenied].
func bucketError(err error) error {
	if err == nil {
		return nil
	}
	var answer minio.ErrorResponse
	_ = errors.As(err, &answer)
	var network net.Error
	var untrusted *tls.CertificateVerificationError
	switch {
	case errors.As(err, &untrusted):
		return fmt.Errorf("%w: %w", ErrUntrusted, err)
	case answer.Code == minio.NoSuchBucket, answer.Code == minio.NoSuchKey:
		return fmt.Errorf("%w: %w", ErrMissing, err)
	case answer.StatusCode == http.StatusForbidden, answer.StatusCode == http.StatusUnauthorized,
		answer.Code == "InvalidAccessKeyId":
		return fmt.Errorf("%w: %w", ErrDenied, err)
	case answer.StatusCode == http.StatusInsufficientStorage, answer.Code == "QuotaExceeded",
		answer.Code == "XMinioStorageFull":
		return fmt.Errorf("%w: %w", ErrFull, err)
	case errors.As(err, &network), answer.StatusCode >= http.StatusInternalServerError:
		return fmt.Errorf("%w: %w", ErrAway, err)
	}
	return err
}
