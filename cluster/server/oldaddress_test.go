package server

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/node/logqueue"
	"github.com/keysteward/keysteward/node/test/rafttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// singleNode is a cluster of one node in virtual time, whose Raft address can change.
type singleNode struct {
	t           *testing.T
	api, signer string
	token       string
	flags       []string
}

func newSingleNode(t *testing.T) *singleNode {
	t.Helper()
	token, hash := access.NewToken()
	tokens, err := access.TokenFile("admin", access.RoleAdmin, hash)
	require.NoError(t, err)
	n := &singleNode{t: t, api: rafttest.Address(), signer: rafttest.Address(), token: token}
	n.flags = []string{
		"--name", "n1", "--data-dir", t.TempDir(), "--api-addr", n.api, "--signer-addr", n.signer,
		"--network", "hoodi", "--min-free-disk", "0", "--token-hashes", texttest.File(t, string(tokens)),
		"--seal", "file:" + texttest.File(t, strings.Repeat("ab", 32)),
	}
	return n
}

func dialMemory(ctx context.Context, _, address string) (net.Conn, error) {
	return rafttest.Dial(ctx, address)
}

func (n *singleNode) startAt(raft string) (stop func()) {
	t := n.t
	o := &options{version: "test"}
	o.sockets.listenInMemory = func(address string) net.Listener { return rafttest.Listen(t, address) }
	o.sockets.dialInMemory = dialMemory
	set := pflag.NewFlagSet("server", pflag.ContinueOnError)
	o.bind(set)
	require.NoError(t, set.Parse(append([]string{"--raft-addr", raft, "--peers", "n1=" + raft}, n.flags...)))
	require.NoError(t, o.check())
	queue := logqueue.New(t.Output(), logqueue.Text(slog.LevelWarn))
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { assert.NoError(t, serve(ctx, o, queue)) })
	return func() {
		cancel()
		running.Wait()
		queue.Flush()
	}
}

// get returns the status 0 if there is no answer.
func (n *singleNode) get(address, path string) (status int, body string) {
	request, err := http.NewRequestWithContext(n.t.Context(), http.MethodGet, "http://"+address+path, nil)
	require.NoError(n.t, err)
	request.Header.Set("Authorization", "Bearer "+n.token)
	transport := &http.Transport{DialContext: dialMemory, DisableKeepAlives: true}
	response, err := (&http.Client{Transport: transport, Timeout: time.Second}).Do(request)
	if err != nil {
		return 0, ""
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

func (n *singleNode) await(address, path string, want int, text string) {
	n.t.Helper()
	require.Eventually(n.t, func() bool {
		status, body := n.get(address, path)
		return status == want && strings.Contains(body, text)
	}, patience, 100*time.Millisecond, "%s: expected %d and %q", path, want, text)
}

func TestSingleNodeSaysWhyItWaitsForItsOldAddress(t *testing.T) {
	t.Parallel()
	for name, occupy := range map[string]func(net.Listener) io.Closer{
		"web server": func(l net.Listener) io.Closer {
			server := &http.Server{Handler: http.NotFoundHandler(), ReadHeaderTimeout: time.Second}
			go func() { _ = server.Serve(l) }()
			return server
		},
		"hung process": func(l net.Listener) io.Closer { return l },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				n := newSingleNode(t)
				old := rafttest.Address()
				stop := n.startAt(old)
				n.await(n.api, "/readyz", http.StatusOK, "")
				stop()

				occupant := occupy(rafttest.Listen(t, old))
				defer n.startAt(rafttest.Address())()
				reason := "a process still listens at its old address " + old
				n.await(n.api, "/livez", http.StatusOK, "ok")
				n.await(n.api, "/readyz", http.StatusServiceUnavailable, reason)
				n.await(n.api, "/v1/overview", http.StatusOK, reason)
				<-time.After(time.Minute)
				n.await(n.api, "/readyz", http.StatusServiceUnavailable, "no leadership session")
				n.await(n.signer, "/upcheck", 0, "")
				_, overview := n.get(n.api, "/v1/overview")
				require.Contains(t, overview, reason)
				require.NotContains(t, overview, "writes-stalled", "its advice would mislead")

				require.NoError(t, occupant.Close())
				n.await(n.api, "/readyz", http.StatusOK, "")
				n.await(n.signer, "/upcheck", http.StatusOK, "")
			})
		})
	}
}
