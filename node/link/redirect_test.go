package link

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/redirecttest"
)

func TestMemberFollowsNoRedirect(t *testing.T) {
	t.Parallel()
	client := listen(t).Client(0)
	client.Transport = &http.Transport{DisableKeepAlives: true}
	_, err := Post(t.Context(), client, strings.TrimPrefix(redirecttest.Gateway(t), "http://"),
		"/", []byte("secret"), 100)
	require.Error(t, err)
}
