package schedule

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/textfile/texttest"
)

func TestCredentialsFileEncodings(t *testing.T) {
	t.Parallel()
	const text = "[default]\naws_access_key_id = id\naws_secret_access_key = se/cret\n"
	forms := texttest.Forms(t, text)
	forms["comment in a code page"] = "# M\xfcller\n" + text
	for name, saved := range forms {
		got, err := (&fileCredentials{path: texttest.File(t, saved), profile: "default"}).Retrieve()
		require.NoError(t, err, name)
		require.Equal(t, "id se/cret", got.AccessKeyID+" "+got.SecretAccessKey, name)
	}
}

func TestCredentialsErrorsContainNoSecret(t *testing.T) {
	t.Parallel()
	for name, broken := range texttest.Broken() {
		_, err := (&fileCredentials{path: texttest.File(t, broken), profile: "default"}).Retrieve()
		require.ErrorIs(t, err, ErrDenied, name)
		require.False(t, texttest.Leaks(err.Error()), err)
	}
}
