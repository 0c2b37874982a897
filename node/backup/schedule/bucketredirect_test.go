package schedule

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/redirecttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

func TestBackupFollowsNoRedirect(t *testing.T) {
	t.Parallel()
	file := texttest.File(t, "[default]\naws_access_key_id = id\naws_secret_access_key = secret\n")
	b, err := NewBucket(BucketConfig{
		Bucket: "backups", Endpoint: redirecttest.Gateway(t), Region: "eu", CredentialsFile: file,
	})
	require.NoError(t, err)
	require.Error(t, b.Put(t.Context(), "x", strings.NewReader("x")))
}

func TestTokenOfARoleFollowsNoRedirect(t *testing.T) {
	for _, name := range strings.Fields(`ACCESS_KEY_ID ACCESS_KEY SECRET_ACCESS_KEY SECRET_KEY
		CONTAINER_CREDENTIALS_RELATIVE_URI CONTAINER_CREDENTIALS_FULL_URI`) {
		t.Setenv("AWS_"+name, "")
	}
	t.Setenv("AWS_ROLE_ARN", "arn:aws:iam::1:role/backups")
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", texttest.File(t, "token"))
	gateway := redirecttest.Gateway(t)
	b, err := NewBucket(BucketConfig{Bucket: "backups", Endpoint: gateway, Region: "eu", roleEndpoint: gateway})
	require.NoError(t, err)
	_, err = b.List(t.Context())
	require.ErrorContains(t, err, "redirects to")
}
