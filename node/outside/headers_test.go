package outside

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/reload"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func fileWith(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "headers")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

var threeHosts = []string{"https://a", "https://b:1/path", "https://b:2"}

func TestEachHostGetsItsCurrentHeaders(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		path := fileWith(t, "\ufeff# keys\r\n[A]\r\n x-key : one:1 \r\n\r\n[https://b:1/]\r\nX-Key:two")
		headers, err := OpenHeaders("--headers", path, threeHosts, nil)
		require.NoError(t, err)
		of := func(host string) http.Header { return headers.forURL(&url.URL{Scheme: "https", Host: host}) }
		require.Equal(t, http.Header{"X-Key": {"one:1"}}, of("a"))
		require.Equal(t, http.Header{"X-Key": {"two"}}, of("b:1"))
		require.Empty(t, of("b:2"))

		for _, text := range []string{"[a]\nX-Key: rotated", ""} {
			require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
			require.NoError(t, sleep.For(t.Context(), reload.Interval))
			require.Equal(t, "rotated", of("a").Get("X-Key"))
		}
	})
}

func TestInvalidHeadersAreRefusedWithoutQuotingThem(t *testing.T) {
	t.Parallel()
	for text, says := range map[string]string{
		"# QQ":                     "no header",
		"X-Key: QQ":                "line 1: the URLs have several hosts",
		"[QQ]":                     "expected [a] or [b:1] or [b:2]",
		"[a]\nQQ":                  "line 2: expected a name",
		"[a]\nX-Key=QQ:1":          "line 2: expected a name",
		"[a]\nX-Key: 'QQ'":         "quotation marks",
		"[a]\nX-Key: QQ # old":     "comment",
		"[a]\nX-Key: Q\u200bQQ":    "invisible",
		"[a]\nX-Key: QQ\nx-key: 2": "line 3: an earlier line",
	} {
		_, err := OpenHeaders("--headers", fileWith(t, text), threeHosts, nil)
		require.ErrorContains(t, err, says)
		require.NotContains(t, err.Error(), "QQ")
	}
}
