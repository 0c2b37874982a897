package server

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStatusNamesAMissingInitialMember(t *testing.T) {
	t.Parallel()
	servers := testServers(t, "n1", "n2")
	first := servers[0]
	first.start()
	url := "http://" + first.api + "/v1/attention"
	first.await(http.MethodGet, url, "", "The cluster is not bootstrapped yet: n2 at ")
	_, text := first.call(first.admin, http.MethodGet, url, "")
	require.NotContains(t, text, "lost")
}
