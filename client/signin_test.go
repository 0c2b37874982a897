package client

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/porttest"
)

func TestCodeGoesOnlyToTheClusterThatIssuedIt(t *testing.T) {
	t.Parallel()
	var codes atomic.Int32
	server := porttest.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			codes.Add(1)
		}
		fmt.Fprint(w, `{"url":"https://keys.example","token":"session"}`)
	}))
	defer server.Close()
	c, err := New(Config{Servers: []string{server.URL}})
	require.NoError(t, err)
	defer c.Close()
	attempt, err := c.BeginSignIn(t.Context(), 4711)
	require.NoError(t, err)
	require.NotContains(t, attempt.URL, string(attempt.verifier))

	for reason, query := range map[string]url.Values{
		"another sign-in":     {"state": {"guessed"}, "code": {"c"}, "server": {server.URL}},
		"canceled":            {"state": {attempt.state}},
		"among its addresses": {"state": {attempt.state}, "code": {"c"}, "server": {"https://keys.example"}},
	} {
		_, err := attempt.Finish(t.Context(), query)
		require.ErrorContains(t, err, reason)
	}
	hostile := "no role\x1b]0;title\a\r\n\u202e\u009b\xff" + strings.Repeat("é", 5000)
	_, err = attempt.Finish(t.Context(), url.Values{
		"state": {attempt.state}, "error": {"e"}, "error_description": {hostile}, "code": {"c"},
	})
	require.ErrorIs(t, err, ErrSignInRefused)
	require.Regexp(t, `^[a-z -]+: no role \]0;title é{100,200}…$`, err.Error())
	require.Zero(t, codes.Load())
	query := url.Values{"state": {attempt.state}, "code": {"c"}, "server": {"https://keys.example", server.URL}}
	token, err := attempt.Finish(t.Context(), query)
	require.NoError(t, err)
	require.Equal(t, Token("session"), token)
}
