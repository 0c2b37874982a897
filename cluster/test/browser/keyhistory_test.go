//go:build integration

package browser

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

func (c *cluster) giveKey(t *testing.T, pod string) (a *wire.Allocation) {
	t.Helper()
	require.Eventually(t, func() bool {
		a, _, _ = c.client.Allocate(t.Context(),
			wire.AllocationRequest{Namespace: "default", Pod: pod, PodUID: "uid-" + pod, Keys: 1}, 0)
		return a != nil
	}, Patience, 50*time.Millisecond, "pod %s gets no key", pod)
	return a
}

func (c *cluster) passKey(t *testing.T, from *wire.Allocation, to string) *wire.Allocation {
	t.Helper()
	require.NoError(t, c.client.Release(t.Context(), client.ReleaseOptions{
		Namespace: from.Namespace,
		Pod:       from.Pod,
		Fence:     from.Fence,
	}))
	a := c.giveKey(t, to)
	require.Equal(t, from.Keys[0], a.Keys[0])
	return a
}

func TestKeyShowsThreePodsAcrossAKilledLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	second := c.passKey(t, c.giveKey(t, "first"), "second")
	c.giveKey(t, "unrelated")
	leader := c.leader(t, -1)
	b := newTab(t, c.Nodes[(leader+1)%3].API)
	b.signIn(c.AdminToken)
	b.open("/assignments?by=key&q=second")
	b.click(second.Keys[0][:8])
	b.sees("Timeline", "default/first", "default/second")

	require.NoError(t, syscall.Kill(c.Nodes[leader].PID, syscall.SIGKILL))
	c.leader(t, leader)
	c.passKey(t, second, "third")
	for _, pod := range []string{"first", "second", "third"} {
		b.sees(fmt.Sprintf("default/%s got 1 key UID uid-%s", pod, pod))
	}
	b.sees("released without a check", "The audit records begin")
	require.Regexp(t, `was signed[^\t]*\tleader n\d`, b.text())
	require.NotContains(t, b.text(), "unrelated")
	b.check("key-history")
	b.screen(375, "dark")
	b.check("key-history-phone")
}
