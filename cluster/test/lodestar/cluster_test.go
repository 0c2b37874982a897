//go:build e2e

package lodestar

import (
	"bytes"
	"fmt"
	"os/exec"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/test/internal/launcher"
	"github.com/keysteward/keysteward/fsm"
)

// Lodestar's epochs have 32 slots. In an even one a validator attests, if there are 16.
const (
	secondsPerSlot = 3
	slotsPerEpoch  = 32
	validators     = slotsPerEpoch / 2
)

// cluster has three nodes and a development chain.
type cluster struct {
	*launcher.Cluster

	chain  duties.Chain
	client *client.Client
}

func startCluster(t *testing.T, secondsPerSlot, slotsPerEpoch int64, nodeFlags ...string) *cluster {
	t.Helper()
	nodeFlags = append(nodeFlags, fmt.Sprint("--seconds-per-slot=", secondsPerSlot),
		fmt.Sprint("--slots-per-epoch=", slotsPerEpoch))
	c := &cluster{Cluster: launcher.ForTest(t, launcher.NodeFlags(nodeFlags...)...)}
	c.chain = c.Beacon
	c.chain.SecondsPerSlot = secondsPerSlot
	c.chain.SlotsPerEpoch = slotsPerEpoch
	var err error
	c.client, err = client.New(client.Config{Servers: c.Servers(), TokenFile: c.AdminTokenFile})
	require.NoError(t, err)
	t.Cleanup(c.client.Close)
	require.Eventually(t, func() bool { // a new cluster supports remote signing a moment later
		status, err := c.client.Cluster(t.Context())
		return err == nil && status.FeatureLevel >= fsm.FeatureLevel
	}, patience, 20*time.Millisecond, "the cluster does not support remote signing")
	return c
}

func (c *cluster) leader(t *testing.T) local.ClusterNode {
	t.Helper()
	var i int
	require.Eventually(t, func() bool { i = c.FindLeader(t.Context()); return i >= 0 },
		patience, 20*time.Millisecond, "no leader")
	return c.Nodes[i]
}

// leads reports whether another node than the given one leads.
func (c *cluster) leads(t *testing.T, otherThan string) bool {
	t.Helper()
	status, err := c.client.Cluster(t.Context())
	return err == nil && status.Leader != "" && status.Leader != otherThan
}

// allocate waits until the pod has its keys.
func (c *cluster) allocate(t *testing.T, name string) (uid string, keys []string) {
	t.Helper()
	options := client.AllocateOptions{Namespace: "default", Pod: name, PodUID: uuid.NewString(), Keys: validators}
	allocation, err := c.client.AllocateToSigner(t.Context(), options, nil)
	require.NoError(t, err)
	return options.PodUID, allocation.Keys
}

func (c *cluster) release(t *testing.T, p *pod) {
	t.Helper()
	status, err := c.client.Allocation(t.Context(), "default", p.name)
	require.NoError(t, err)
	require.NotNil(t, status.Allocation)
	require.NoError(t, c.client.Release(t.Context(), client.ReleaseOptions{
		Namespace: "default", Pod: p.name, PodUID: p.uid, Fence: status.Allocation.Fence,
	}))
}

// output collects what a process prints.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// start runs a program until the test ends. Its standard output goes to lines, if that is given.
func start(t *testing.T, lines *output, program string, args ...string) (log *output) {
	t.Helper()
	cmd := exec.Command(program, args...)
	log = new(output)
	cmd.Dir = t.TempDir()
	cmd.Stdout = log
	cmd.Stderr = log
	if lines != nil {
		cmd.Stdout = lines
	}
	_, err := cmd.StdinPipe() // Lodestar ends with it
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s printed:\n%s", program, log)
			if lines != nil {
				t.Log(lines)
			}
		}
	})
	return log
}
