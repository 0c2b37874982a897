package server

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
)

func TestMembersCheckTokensAgainstCurrentState(t *testing.T) {
	t.Parallel()
	list := testServers(t, "a", "b", "c")
	for _, s := range list {
		s.start()
	}
	token, hash := access.NewToken()
	requireVerdict := func(s *testServer, want int) {
		for _, url := range []string{s.api + "/v1/session", s.signer + "/api/v1/eth2/publicKeys"} {
			var status int
			require.EventuallyWithT(t, func(c *assert.CollectT) {
				var text string
				status, text = s.call(token, http.MethodGet, "http://"+url, "")
				assert.True(c, status > 0 && status < http.StatusInternalServerError, "%s: %d %s", url, status, text)
			}, time.Minute, 10*time.Millisecond)
			require.Equal(t, want, status, url)
		}
	}
	first := list[0]
	first.await(http.MethodPost, "http://"+first.api+"/v1/tokens",
		`{"name":"new","role":"operator","sha256":"`+hash+`"}`, "")
	for _, s := range list {
		requireVerdict(s, http.StatusOK)
	}

	restarted := list[2]
	restarted.stop()
	first.await(http.MethodDelete, "http://"+first.api+"/v1/tokens/"+hash[:16], "", "")
	first.stop()
	list[1].stop()
	restarted.start()
	restarted.await(http.MethodGet, "http://"+restarted.api+"/v1/session", "", "admin")
	status, text := restarted.call(token, http.MethodGet, "http://"+restarted.api+"/v1/session", "")
	require.Equal(t, http.StatusServiceUnavailable, status, text)
	first.start()
	list[1].start()
	requireVerdict(restarted, http.StatusUnauthorized)
}
