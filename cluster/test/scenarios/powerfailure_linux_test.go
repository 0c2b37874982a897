//go:build integration

package scenarios

import (
	"context"
	"net/http"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
)

// Killing the processes alone would find no missing sync, because the page cache outlasts them.
func TestPowerFailureOnAllNodesLosesNothingAcknowledged(t *testing.T) {
	t.Parallel()
	l := newLauncher(t, 3)
	disks := l.mountLoopDisks(t)
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))
	pod := newSigningPod(t, l.Path(), "validator")
	admin, err := l.NewClient(l.AdminToken(), l.APIs()...)
	require.NoError(t, err)
	chain := pod.file.Beacon
	slot := chain.Slot(time.Now())

	// Any two disks must be enough, so one node returns late: first the leader, then each of its
	// followers.
	for cut := range 3 {
		leader, err := l.AwaitLeader(t.Context())
		require.NoError(t, err)
		stopWriting := keepCreatingTokens(t, admin)
		require.NoError(t, pod.awaitDecision(leader, chain.Block(slot, 0)))
		l.cutPower(t, disks)
		acknowledged := stopWriting()

		late := (leader + cut) % 3
		early := []int{(late + 1) % 3, (late + 2) % 3}
		for _, node := range early {
			l.startNode(t, node)
		}
		for _, node := range early {
			require.ErrorContains(t, pod.awaitDecision(node, chain.Block(slot, 1)),
				"could be slashed", "a second block for one slot")
		}
		require.Subset(t, awaitTokenIDs(t, admin), acknowledged)
		require.NoError(t, l.Restart(t.Context()))
		slot++
	}
}

// mountLoopDisks gives each node a small disk of its own, before its first start.
func (l *launcher) mountLoopDisks(t *testing.T) (disks []*faults.LoopDisk) {
	t.Helper()
	require.NoError(t, faults.CheckLoopDisks(), "this test needs root and loop devices")
	l.Flags = func(int) []string { return []string{"--min-free-disk", "0"} }
	for node := range l.Count() {
		disk, unmount, err := faults.Cluster{Nodes: l.Nodes}.MountLoopDisk(t.Context(), node, 96<<20)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, unmount()) })
		disks = append(disks, disk)
	}
	t.Cleanup(func() { require.NoError(t, l.Stop()) })
	return disks
}

func (l *launcher) cutPower(t *testing.T, disks []*faults.LoopDisk) {
	t.Helper()
	for node := range disks {
		require.NoError(t, l.Signal(node, syscall.SIGKILL))
	}
	for node, disk := range disks {
		require.NoError(t, l.AwaitEnd(t.Context(), node))
		require.NoError(t, disk.CutPower(t.Context()))
	}
}

// awaitDecision repeats a request for the pod's first key until the node signs it, or refuses it
// for good.
func (p *signingPod) awaitDecision(node int, request []byte) (refusal error) {
	p.t.Helper()
	signer := p.client(node)
	defer signer.Close()
	require.EventuallyWithT(p.t, func(c *assert.CollectT) {
		_, refusal = signer.Sign(p.t.Context(), p.keys[0], request)
		if refusal != nil {
			refused := new(duties.Refused)
			require.ErrorAs(c, refusal, &refused)
			require.Less(c, refused.Status, http.StatusInternalServerError, refused.Message)
		}
	}, patience, pollTime, "%s decides nothing", nodeName(node))
	return refusal
}

// keepCreatingTokens returns after the first token, and creates more in the background. stop
// returns the IDs of the acknowledged ones.
func keepCreatingTokens(t *testing.T, admin *client.Client) (stop func() []string) {
	t.Helper()
	const maxAttempts = 100
	ctx, cancel := context.WithCancel(t.Context())
	var ids []string
	create := func() bool {
		token, err := admin.CreateToken(ctx, client.NewToken(),
			client.TokenGrant{Name: "t" + randomHex()[:16], Role: wire.TokenRoleViewer})
		if err == nil {
			ids = append(ids, token.ID)
		}
		return err == nil
	}
	require.Eventually(t, create, patience, pollTime, "no token is created")
	var writing sync.WaitGroup
	writing.Go(func() {
		for range maxAttempts {
			create()
		}
	})
	return func() []string {
		cancel()
		writing.Wait()
		return ids
	}
}

func awaitTokenIDs(t *testing.T, admin *client.Client) (ids []string) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		tokens, err := admin.Tokens(t.Context())
		require.NoError(c, err)
		for _, token := range tokens {
			ids = append(ids, token.ID)
		}
	}, patience, pollTime)
	return ids
}
