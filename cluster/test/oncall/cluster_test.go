//go:build integration

package oncall

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/test/internal/launcher"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/programs"
)

const (
	patience = 2 * time.Minute
	tick     = 500 * time.Millisecond
)

// cluster has three nodes, and pods that sign through them.
type cluster struct {
	*launcher.Cluster

	// job is the cluster's name in Prometheus.
	job    string
	beacon *beacon
	pods   []*process
	// killed has the IDs of the nodes that the incident has killed.
	killed []string
}

// startCluster returns before the pods have their keys.
func startCluster(t *testing.T, job string, pods int) *cluster {
	t.Helper()
	c := &cluster{job: job, beacon: startBeacon(t)}
	c.Cluster = launcher.ForTest(t, launcher.NodeFlags("--beacon-api="+c.beacon.node.URL, "--index-all-deposits")...)
	c.beacon.follow(c.ClusterFile)
	for i := range pods {
		c.pods = append(c.pods, start(t, "keysteward-local", "validator", podName(i), "--dir", c.Dir))
	}
	return c
}

func podName(i int) string { return fmt.Sprint("validator-", i) }

var keysOfPod = regexp.MustCompile(`has the keys (.*)\n`)

// activateKeys waits until the pods have their keys, and makes those validators.
func (c *cluster) activateKeys(t *testing.T) {
	t.Helper()
	for _, pod := range c.pods {
		require.Eventually(t, func() bool { return keysOfPod.MatchString(pod.log.String()) }, patience, tick)
		for key := range strings.SplitSeq(keysOfPod.FindStringSubmatch(pod.log.String())[1], ", ") {
			c.beacon.activate(t, key, pod.log)
		}
	}
}

// awaitHealth waits until all nodes are ready and have no attention item, and one more may fail.
func (c *cluster) awaitHealth(t *testing.T) {
	t.Helper()
	trouble := regexp.MustCompile(`(?m)^keysteward_(ready\{.*\} 0|attention\{.*\} [1-9]|failure_tolerance 0)`)
	require.EventuallyWithT(t, func(ct *assert.CollectT) {
		for _, node := range c.Nodes {
			for _, line := range trouble.FindAllString(get(t.Context(), ct, node.API+"/metrics"), -1) {
				require.Regexp(ct, itemsOfSlowMachines, line, "%s of %s", node.ID, c.job)
			}
		}
	}, patience, tick)
}

// leaderLast returns the nodes with the leader at the end.
func (c *cluster) leaderLast(t *testing.T) (nodes []local.ClusterNode) {
	t.Helper()
	require.EventuallyWithT(t, func(ct *assert.CollectT) {
		leader := slices.IndexFunc(c.Nodes, func(node local.ClusterNode) bool {
			return strings.Contains(get(t.Context(), ct, node.API+"/metrics"), "\nkeysteward_leader 1\n")
		})
		require.NotEqual(ct, -1, leader, "no leader")
		nodes = slices.Concat(c.Nodes[leader+1:], c.Nodes[:leader+1])
	}, patience, tick)
	return nodes
}

func (c *cluster) kill(t *testing.T, nodes ...local.ClusterNode) {
	t.Helper()
	for _, node := range nodes {
		require.NoError(t, syscall.Kill(node.PID, syscall.SIGKILL))
		c.killed = append(c.killed, node.ID)
	}
}

// restart waits until a node has stopped, and starts it and all other stopped nodes.
func (c *cluster) restart(t *testing.T, node local.ClusterNode) {
	t.Helper()
	require.EventuallyWithT(t, func(ct *assert.CollectT) {
		require.NoError(ct, c.RestartStopped())
		file, err := c.ReadFile()
		require.NoError(ct, err)
		require.NotContains(ct, file.Nodes, node)
		c.File = file
	}, patience, tick/5)
}

// nameByFate replaces the nodes' names and addresses, because any node can have been the leader.
func (c *cluster) nameByFate(text string) string {
	for _, node := range c.Nodes {
		fate := "LIVING"
		if slices.Contains(c.killed, node.ID) {
			fate = "KILLED"
		}
		name, _, _ := strings.Cut(node.ID, "-")
		text = regexp.MustCompile(`\b`+name+`\b`).ReplaceAllString(text, fate+"-MEMBER")
		text = strings.ReplaceAll(text, addressOf(node), fate+"-ADDRESS")
	}
	return text
}

func addressOf(node local.ClusterNode) string { return strings.TrimPrefix(node.API, "http://") }

// process is a program that runs until it is killed, or the test ends.
type process struct {
	log  *logtest.Log
	kill func()
}

func start(t *testing.T, program string, args ...string) *process {
	t.Helper()
	p := &process{log: new(logtest.Log)}
	cmd := exec.CommandContext(t.Context(), programs.Path(t, program), args...)
	cmd.Stdout = p.log
	cmd.Stderr = p.log
	require.NoError(t, cmd.Start())
	p.kill = sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			t.Logf("%s\n%s", cmd, p.log)
		}
	})
	return p
}

func get(ctx context.Context, t require.TestingT, url string) string {
	return call(ctx, t, http.MethodGet, url, "")
}

func call(ctx context.Context, t require.TestingT, method, url, body string) string {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	require.NoError(t, err)
	if body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := (&http.Client{Timeout: patience}).Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, response.StatusCode, "%s: %s", url, answer)
	return string(answer)
}
