package server

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/cluster/test/upgrade/interfaces"
	"github.com/keysteward/keysteward/node/test/porttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

func TestMain(m *testing.M) {
	clienttest.ClearEnvironment(interfaces.Record)
	m.Run()
}

// testServer is a real server in the test's process.
type testServer struct {
	t                  *testing.T
	flags              []string
	api, signer, admin string
	transport          *http.Transport
	stop               func()
}

// testServers returns the initial members of a cluster without starting them.
func testServers(t *testing.T, names ...string) (list []*testServer) {
	t.Helper()
	admin, hash := access.NewToken()
	tokens, err := access.TokenFile("admin", access.RoleAdmin, hash)
	require.NoError(t, err)
	var peers []string
	for _, name := range names {
		raft := porttest.Reserve(t).String()
		peers = append(peers, name+"="+raft)
		s := &testServer{
			t: t, api: porttest.Reserve(t).String(), signer: porttest.Reserve(t).String(), admin: admin,
			transport: &http.Transport{DisableKeepAlives: true},
		}
		s.flags, _ = flagsOf(t, "--name", name, "--api-addr", s.api, "--raft-addr", raft,
			"--signer-addr", s.signer, "--network", "hoodi",
			"--token-hashes", texttest.File(t, string(tokens)), "--forward-to-leader",
			"--shutdown-timeout", "1s", "--log-level", "error")
		list = append(list, s)
	}
	for _, s := range list {
		s.flags[slices.Index(s.flags, "--peers")+1] = strings.Join(peers, ",")
	}
	return list
}

func (s *testServer) start() {
	ctx, cancel := context.WithCancel(s.t.Context())
	exited := startCommand(ctx, s.flags...)
	s.stop = sync.OnceFunc(func() {
		cancel()
		<-exited
	})
	s.t.Cleanup(s.stop)
}

// call returns the status 0 if the server does not answer.
func (s *testServer) call(token, method, url, body string) (status int, text string) {
	request, err := http.NewRequestWithContext(s.t.Context(), method, url, strings.NewReader(body))
	require.NoError(s.t, err)
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Content-Type", "application/json")
	answer, err := s.transport.RoundTrip(request)
	if err != nil {
		return 0, err.Error()
	}
	defer answer.Body.Close()
	data, _ := io.ReadAll(answer.Body)
	return answer.StatusCode, string(data)
}

// await repeats an admin's request until it succeeds with an answer that contains the wanted text.
func (s *testServer) await(method, url, body, wanted string) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		status, text := s.call(s.admin, method, url, body)
		return status/100 == 2 && strings.Contains(text, wanted)
	}, time.Minute, 20*time.Millisecond, "%s %s: expected %q", method, url, wanted)
}
