//go:build integration

package faults_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/node/test/programs"
)

const (
	patience = 60 * time.Second
	tick     = 20 * time.Millisecond
)

// testCluster is a cluster of three processes for fault injection.
type testCluster struct {
	faults.Cluster

	t      *testing.T
	client *http.Client
}

// startCluster starts a cluster; before is called when nothing runs yet.
func startCluster(t *testing.T, before func(*testCluster)) *testCluster {
	t.Helper()
	cluster, err := faults.Open(t.Context(), t.TempDir(), programs.Path(t, "keysteward-failpoints"), 3)
	require.NoError(t, err)
	pem, err := os.ReadFile(cluster.Nodes.CA())
	require.NoError(t, err)
	pool := x509.NewCertPool()
	require.True(t, pool.AppendCertsFromPEM(pem))
	s := &testCluster{
		Cluster: cluster, t: t, client: &http.Client{
			Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS13}},
		},
	}
	t.Cleanup(func() {
		if t.Failed() {
			for i := range 3 {
				t.Logf("%s:\n%s", faults.NodeName(i), s.Nodes.LogTail(faults.NodeName(i)))
			}
		}
		require.NoError(t, s.Close())
	})
	if before != nil {
		before(s)
	}
	require.NoError(t, s.Start(t.Context(), local.ClusterChain{
		RPC:             "http://" + s.Nodes.ChainAddress(),
		ChainID:         1337,
		DepositContract: "0x4242424242424242424242424242424242424242",
		ForkVersion:     "0x10000000",
	}))
	return s
}

// inject injects the fault. heal ends it and waits until all nodes are healthy.
func (s *testCluster) inject(f faults.Fault) (heal func()) {
	s.t.Helper()
	undo, err := f.Inject(s.t.Context())
	require.NoError(s.t, err, f.Name())
	return func() {
		s.t.Helper()
		require.NoError(s.t, undo(s.t.Context()))
		s.awaitHealthy()
	}
}

// awaitHealthy waits until all nodes are ready and the cluster decides.
func (s *testCluster) awaitHealthy() {
	s.t.Helper()
	require.NoError(s.t, s.Nodes.AwaitReady(s.t.Context()))
	s.requireProgress()
}

// requireProgress requires that the cluster commits a write.
func (s *testCluster) requireProgress() {
	s.t.Helper()
	require.EventuallyWithT(s.t, func(c *assert.CollectT) {
		ctx, cancel := context.WithTimeout(s.t.Context(), 10*time.Second)
		defer cancel()
		// Independent of clocks.
		out, err := s.Nodes.Keysteward(ctx, "tokens", "create", fmt.Sprintf("t%d", time.Now().UnixNano()),
			"--role", "viewer", "--expires-in", "0")
		require.NoError(c, err, out)
	}, patience, tick)
}

// logged waits until the log of a node, since a mark, has the text.
func (s *testCluster) logged(i int, since int64, text string) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		b, err := os.ReadFile(s.Nodes.LogFile(i))
		return err == nil && int64(len(b)) >= since && strings.Contains(string(b[since:]), text)
	}, patience, tick, "%s does not say %q", faults.NodeName(i), text)
}

// mark returns the present size of a node's log file.
func (s *testCluster) mark(i int) int64 {
	info, err := os.Stat(s.Nodes.LogFile(i))
	require.NoError(s.t, err)
	return info.Size()
}

// nodeID reads a node's ID from its disk.
func (s *testCluster) nodeID(i int) string {
	b, _ := os.ReadFile(filepath.Join(s.Nodes.DataDir(i), "node-id"))
	return strings.TrimSpace(string(b))
}

// status is the HTTP status of a path of a node; 0 if it does not answer within a second.
func (s *testCluster) status(i int, path string) int { return s.get(i, path, "", time.Second) }

// get is status with an access token and a timeout.
func (s *testCluster) get(i int, path, token string, timeout time.Duration) int {
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Nodes.APIs()[i]+path, nil)
	require.NoError(s.t, err)
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return 0
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}

// leader returns the node that reports itself as leader; -1 if there is none.
func (s *testCluster) leader() int {
	for i := range 3 {
		var c wire.Cluster
		if s.ask(i, "/v1/cluster", &c) != nil {
			continue
		}
		for _, n := range c.Nodes {
			if n.ID == c.Leader && n.Raft == s.Nodes.RaftAddress(i) {
				return i
			}
		}
	}
	return -1
}

// ask reads a path of a node as an admin and decodes the answer.
func (s *testCluster) ask(i int, path string, into any) error {
	token, err := os.ReadFile(s.Nodes.AdminToken())
	require.NoError(s.t, err)
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Nodes.APIs()[i]+path, nil)
	require.NoError(s.t, err)
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	resp, err := s.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(into)
}
