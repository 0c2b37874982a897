package client

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

var podOptions = AllocateOptions{Namespace: "default", Pod: "a", PodUID: "u", Keys: 1}

// wrongPorts are answers that show a wrong port.
var wrongPorts = map[string]struct {
	status int
	body   string
}{
	"signer": {http.StatusNotFound, `{"code":404,"message":"no such path","error":"no such path"}`},
	"Go":     {http.StatusBadRequest, "Client sent an HTTP request to an HTTPS server.\n"},
	"nginx":  {http.StatusBadRequest, "<html>400 The plain HTTP request was sent to HTTPS port</html>"},
}

func TestWrongPortEndsAnAllocationAndIsNoOutage(t *testing.T) {
	t.Parallel()
	for name, answer := range wrongPorts {
		c, _ := connect(t, behindGateway(t, 2, answer.status, answer.body))
		_, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
		require.ErrorIs(t, err, ErrAnswer, name)
		require.NotErrorIs(t, err, ErrOutcomeUnknown, name)

		_, err = c.AllocateKeys(t.Context(), podOptions, nil)
		require.ErrorIs(t, err, ErrRefused, name)
		require.NotErrorIs(t, err, ErrUnavailable, name)
	}
}

func TestWrongPortOfOneServerLeavesTheOthers(t *testing.T) {
	t.Parallel()
	for name, answer := range wrongPorts {
		wrong := porttest.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(answer.status)
			_, _ = io.WriteString(w, answer.body)
		}))
		t.Cleanup(wrong.Close)
		cluster := behindGateway(t, 3, http.StatusServiceUnavailable, "")
		c, _ := connect(t, cluster, func(c *Config) { c.Servers = append([]string{wrong.URL}, c.Servers...) })
		set, err := c.AllocateKeys(t.Context(), podOptions, nil)
		require.NoError(t, err, name)
		set.Zero()
	}
}

func TestLeaseIsRenewedAfterAnswersOfAWrongPort(t *testing.T) {
	t.Parallel()
	for name, answer := range wrongPorts {
		c, _ := connect(t, behindGateway(t, 3, answer.status, answer.body))
		_, err := c.RenewLease(t.Context(), "default", "a", "u", true)
		require.True(t, IsType(err, TypeLeasesOff), "%s: the cluster has the last word: %v", name, err)
	}
}

func TestOtherGatewayErrorsAreNoWrongPort(t *testing.T) {
	t.Parallel()
	bodies := append([]string{`{"code":404,"message":"no route"}`}, gatewayBodies...)
	for _, status := range []int{400, 403, 404, 500, 502, 503} {
		for _, body := range bodies {
			c, _ := connect(t, behindGateway(t, 2, status, body))
			_, err := c.awaitClusterID(t.Context(), call{retryForever: true})
			require.NoError(t, err, "%d %s", status, body)
		}
	}
}

func TestGatewayWithoutTLSIsAnOutage(t *testing.T) {
	t.Parallel()
	answer := wrongPorts["Go"]
	require.NoError(t, checkPort(&url.URL{Scheme: "https"}, answer.status, []byte(answer.body)))
}

func TestPortWithTLSIsRecognizedAfterALongRequest(t *testing.T) {
	t.Parallel()
	cluster := clienttest.StartTLS(t, 1)
	c, _ := connect(t, cluster, func(c *Config) {
		c.Servers = []string{strings.Replace(c.Servers[0], "https:", "http:", 1)}
		c.Token = Token(strings.Repeat("a", 1200))
	})
	_, err := c.Cluster(t.Context())
	require.ErrorIs(t, err, ErrAnswer)
	require.ErrorContains(t, err, "write https://")
}
