package client

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// canned is a server that gives its answers in turn, and then repeats the last.
type canned struct {
	cluster  string
	statuses []int
	// page replaces the body.
	page     string
	requests atomic.Int64
}

func says(cluster string, statuses ...int) *canned {
	return &canned{cluster: cluster, statuses: statuses}
}

func (s *canned) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	status := s.statuses[min(int(s.requests.Add(1)), len(s.statuses))-1]
	if s.cluster != "" {
		w.Header().Set(wire.ClusterHeader, s.cluster)
	}
	w.WriteHeader(status)
	if s.page != "" {
		_, _ = io.WriteString(w, s.page)
	} else {
		fmt.Fprintf(w, `{"type":"status-%d","status":%[1]d,"requestId":"1"}`, status)
	}
}

func clientOfCanned(t *testing.T, servers ...*canned) *Client {
	t.Helper()
	config := Config{BackoffMin: time.Millisecond, DialTimeout: time.Minute}
	for _, s := range servers {
		server := httptest.NewServer(s)
		t.Cleanup(server.Close)
		config.Servers = append(config.Servers, server.URL)
	}
	c, err := New(config)
	require.NoError(t, err)
	c.silentAfter = time.Minute
	t.Cleanup(c.Close)
	return c
}

func TestServerSpecificRefusalIsRetriedElsewhere(t *testing.T) {
	t.Parallel()
	const (
		get  = http.MethodGet
		post = http.MethodPost
	)
	for name, c := range map[string]struct {
		method       string
		first, other *canned
		want         int
	}{
		"token":                   {post, says("other", 401), says("own", 200), 200},
		"token, during election":  {post, says("other", 401), says("own", 503, 503, 200), 200},
		"unknown object or route": {get, says("", 404), says("own", 200), 200},
		"web server's refusal":    {post, &canned{statuses: []int{404}, page: "<html>"}, says("own", 200), 200},
		"web server's page":       {post, &canned{statuses: []int{200}, page: "<html>"}, says("own", 204), 204},
		"the better refusal":      {get, says("other", 401), says("own", 404), 404},
		"a member is cut off":     {get, says("own", 404), says("own", 503), 404},
		"a refused change":        {post, says("own", 409), says("other", 200), 409},
		"a forbidden change":      {post, says("own", 403), says("other", 200), 403},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, err := clientOfCanned(t, c.first, c.other).do(t.Context(), call{method: c.method, path: "/v1/x"})
			require.Equal(t, c.want, r.status)
			require.Equal(t, c.want >= 400, err != nil, "%v", err)
		})
	}
}

func TestUnanimousRefusalSparesTheOtherServers(t *testing.T) {
	t.Parallel()
	first := says("own", 401)
	second := says("own", 401)
	c := clientOfCanned(t, first, second)
	for range 5 {
		_, err := c.do(t.Context(), call{method: http.MethodGet, path: "/v1/x"})
		require.True(t, IsType(err, "status-401"), "%v", err)
		// A stall of the machine must not end the period.
		c.sharedRefusalAt = time.Now().Add(time.Hour)
	}
	require.Equal(t, []int64{5, 1}, []int64{first.requests.Load(), second.requests.Load()})
}

func TestForeignNodeIsAskedLastAndReported(t *testing.T) {
	t.Parallel()
	foreign := says("other", 401, 409)
	c := clientOfCanned(t, foreign, says("own", 200, 200, 503, 200))
	change := call{method: http.MethodPost, path: "/v1/x"}
	for range 2 {
		_, err := c.do(t.Context(), change)
		require.NoError(t, err)
		c.setLeader(nil)
	}
	require.EqualValues(t, 1, foreign.requests.Load())
	_, err := c.do(t.Context(), change)
	require.NoError(t, err, "its refusal does not end a call while the cluster elects")
	require.ErrorIs(t, c.CompareServers(t.Context()), ErrClustersDiffer)
}

func TestRefusalOfAnIngressEndsTheCall(t *testing.T) {
	t.Parallel()
	const token = "a-secret-that-the-page-repeats"
	for status, want := range map[int]string{
		http.StatusRequestEntityTooLarge: `answered "No & never [redacted]" (413`,
		http.StatusNotFound:              `answered "No & never [redacted]" (404`,
		http.StatusFound:                 `answered "No & never [redacted]" (302`,
		http.StatusOK:                    "did not answer with JSON",
	} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			t.Parallel()
			c := clientOfCanned(t, &canned{
				statuses: []int{status},
				page:     "<html><h1>No &amp; never</h1>\n" + token + "</html>",
			})
			c.config.Token = token
			var pauses atomic.Int32
			c.config.Trouble = func(error) { pauses.Add(1) }
			c.members = []*url.URL{{Scheme: "http", Host: porttest.Reserve(t).String()}}
			_, err := c.do(t.Context(), call{method: http.MethodPost, path: "/v1/x"})
			require.Zero(t, pauses.Load(), "the call has waited for a member that is out of reach")
			require.Equal(t, status != http.StatusOK, errors.Is(err, ErrUnavailable))
			require.ErrorContains(t, err, want)
		})
	}
}

func TestCallWaitsForALearnedMemberThatAnswers(t *testing.T) {
	t.Parallel()
	c := clientOfCanned(t, &canned{statuses: []int{404}, page: "no such site"}, says("own", 503, 503, 200))
	c.members = c.servers[1:]
	c.servers = c.servers[:1]
	var last error
	c.config.Trouble = func(err error) { last = err }
	_, err := c.do(t.Context(), call{method: http.MethodPost, path: "/v1/x"})
	require.NoError(t, err)
	require.ErrorContains(t, last, "no such site", "each report names the refusal")
}
