//go:build integration

package scenarios

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

// browserSession has one cookie for all nodes, and follows no redirects.
type browserSession struct {
	*launcher
	t      *testing.T
	header http.Header
}

func (b *browserSession) send(node int, method, path, body string) (int, http.Header, io.Reader) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), 3*patience)
	b.t.Cleanup(cancel)
	request, err := http.NewRequestWithContext(ctx, method, b.API(node)+path, strings.NewReader(body))
	require.NoError(b.t, err)
	request.Header = b.header.Clone()
	response, err := unverified.RoundTrip(request)
	require.NoError(b.t, err)
	b.t.Cleanup(func() { _ = response.Body.Close() })
	return response.StatusCode, response.Header, response.Body
}

func (b *browserSession) awaitOverview(node int, check func(*assert.CollectT, wire.Overview)) {
	b.t.Helper()
	require.EventuallyWithT(b.t, func(c *assert.CollectT) {
		var o wire.Overview
		status, _, body := b.send(node, http.MethodGet, "/v1/overview", "")
		require.Equal(c, http.StatusOK, status)
		require.NoError(c, json.NewDecoder(body).Decode(&o))
		check(c, o)
	}, patience, 200*time.Millisecond)
}

// events returns a function that waits for the next event with an action.
func (b *browserSession) events(node int) func(action string) wire.Event {
	_, _, body := b.send(node, http.MethodGet, "/v1/events", "")
	lines := bufio.NewScanner(body)
	return func(action string) (e wire.Event) {
		for e.Action != action {
			require.True(b.t, lines.Scan(), "the stream ended before %s: %v", action, lines.Err())
			if data, found := strings.CutPrefix(lines.Text(), "data: "); found {
				e = wire.Event{}
				require.NoError(b.t, json.Unmarshal([]byte(data), &e))
			}
		}
		return e
	}
}

func TestSessionOnFollowerOutlastsLeaders(t *testing.T) {
	t.Parallel()
	l := newLauncher(t, 3, withTLS)
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))
	pod := newSigningPod(t, l.Path(), "pod")
	for node := range 3 {
		pod.signs(node, pod.keys[0], pod.file.Beacon.Attestation(pod.epoch(0), 0))
	}
	leader := l.awaitLeader(t)
	follower := (leader + 1) % 3
	third := (leader + 2) % 3
	b := &browserSession{l, t, http.Header{"Authorization": {"Bearer " + pod.token}}}
	_, header, _ := b.send(third, http.MethodPost, "/v1/session", "")
	b.header = http.Header{"Cookie": {strings.Split(header.Get("Set-Cookie"), ";")[0]}, "Content-Type": {asJSON}}
	b.awaitOverview(follower, func(c *assert.CollectT, o wire.Overview) {
		require.Empty(c, o.Attention.Items)
		require.EqualValues(c, 3, o.Duties.Signed)
		require.Positive(c, o.Money.KeysLeft)
		require.NotEmpty(c, o.Cluster.Commits)
		for _, m := range o.Cluster.Members {
			require.True(c, m.Version != "" && m.DiskFreeBytes > 0 && m.CertificateExpires.After(o.At), "%+v", m)
		}
	})

	next := b.events(follower)
	require.Eventually(t, func() bool { // a loaded machine can be between leaders
		status, _, _ := b.send(follower, http.MethodPost, "/v2/projects", `{"metadata":{"name":"shop"}}`)
		return status == http.StatusCreated || status == http.StatusConflict
	}, patience, pollTime)
	b.header.Set("Last-Event-ID", next("project.create").ID)
	l.stopNode(t, leader, syscall.SIGKILL)
	require.Equal(t, next("session.begin"), b.events(third)("session.begin"))

	l.stopNode(t, third, syscall.SIGKILL)
	b.awaitOverview(follower, func(c *assert.CollectT, o wire.Overview) {
		require.Len(c, o.Attention.Items, 3)
		require.Equal(c, "no-leader", o.Attention.Items[0].Code)
		require.Contains(c, o.Attention.Items[0].Text, nodeName(leader))
		require.EqualValues(c, 2, o.Keys.Counts["held"])
		require.GreaterOrEqual(c, len(o.Cluster.Leaders), 2)
	})
}
