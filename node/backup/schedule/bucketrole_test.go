package schedule

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/pki/pkitest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// listingServer answers every request with an empty list, and keeps the last Authorization header.
func listingServer(t *testing.T) (*httptest.Server, *atomic.Value) {
	t.Helper()
	seen := new(atomic.Value)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		seen.Store(r.Header.Get("Authorization"))
		w.Header().Set("Connection", "close")
		fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
	}))
	t.Cleanup(server.Close)
	return server, seen
}

// The stand-in for STS and the metadata service answers in the forms that minio-go parses.
func TestRoleThatCannotBeAssumedIsReported(t *testing.T) {
	for _, name := range strings.Fields(`ACCESS_KEY_ID ACCESS_KEY SECRET_ACCESS_KEY SECRET_KEY
		CONTAINER_CREDENTIALS_RELATIVE_URI CONTAINER_CREDENTIALS_FULL_URI`) {
		t.Setenv("AWS_"+name, "")
	}
	t.Setenv("AWS_ROLE_ARN", "arn:aws:iam::1:role/backups")
	var allowed atomic.Bool
	roles := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		const space = `xmlns="https://sts.amazonaws.com/doc/2011-06-15/"`
		w.Header().Set("Connection", "close")
		if !allowed.Load() {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, `<ErrorResponse `+space+
				`><Error><Code>AccessDenied</Code><Message>not trusted</Message></Error></ErrorResponse>`)
			return
		}
		fmt.Fprint(w, `<AssumeRoleWithWebIdentityResponse `+space+`><AssumeRoleWithWebIdentityResult><Credentials>
			<AccessKeyId>OFROLE</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
			<Expiration>2100-01-01T00:00:00Z</Expiration>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`)
	}))
	t.Cleanup(roles.Close)
	server, seen := listingServer(t)
	server.Start()
	b, err := NewBucket(BucketConfig{Bucket: "backups", Endpoint: server.URL, Region: "eu", roleEndpoint: roles.URL})
	require.NoError(t, err)

	for _, c := range []struct{ tokenFile, want string }{
		{"", "cannot assume the IAM role of this machine or pod: 403"},
		{t.TempDir() + "/none", "no such file"},
		{texttest.File(t, "token"), "cannot assume the role arn:aws:iam::1:role/backups: not trusted"},
	} {
		t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", c.tokenFile)
		_, listing := b.List(t.Context())
		for _, err := range []error{listing, b.Put(t.Context(), "x", strings.NewReader("x"))} {
			require.ErrorContains(t, err, c.want)
			require.Equal(t, ReasonDenied, reasonOf(err))
		}
	}
	require.Nil(t, seen.Load(), "a request without credentials")
	allowed.Store(true)
	_, err = b.List(t.Context())
	require.NoError(t, err)
	require.Contains(t, seen.Load(), "OFROLE")
}

func TestBucketFollowsItsFiles(t *testing.T) {
	t.Parallel()
	server, seen := listingServer(t)
	server.StartTLS()
	const profile = "[default]\naws_secret_access_key = s\naws_access_key_id = "
	cfg := BucketConfig{
		Bucket:          "backups",
		Endpoint:        server.URL,
		Region:          "eu",
		Profile:         "default",
		CredentialsFile: texttest.File(t, profile+"FIRST"),
		CAFile:          texttest.File(t, string(pkitest.NewAuthority(t, "former").PEM())),
	}
	b, err := NewBucket(cfg)
	require.NoError(t, err)
	_, err = b.List(t.Context())
	require.ErrorIs(t, err, ErrUntrusted)
	pkitest.Replace(t, cfg.CredentialsFile, []byte(profile+"SECOND"))
	pkitest.Replace(t, cfg.CAFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	require.Eventually(t, func() bool { _, err := b.List(t.Context()); return err == nil },
		20*time.Second, 50*time.Millisecond)
	require.Contains(t, seen.Load(), "SECOND")
}
