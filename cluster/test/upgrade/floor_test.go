//go:build integration

package upgrade

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
)

func (r release) isBelowFloor() bool { return r.level < node.MinFeatureLevel }

// A StatefulSet replaces the last member and waits until it is ready. That never happens, so the
// old members keep serving. The operator can then go back, or replace the others.
func TestRollingUpgradeFromBelowTheFloor(t *testing.T) {
	t.Parallel()
	old := slices.DeleteFunc(slices.Clone(releasesToRun()), func(r release) bool { return !r.isBelowFloor() })
	forEach(t, old, upgradeFromBelowTheFloor)
}

func upgradeFromBelowTheFloor(t *testing.T, from release) {
	t.Helper()
	r := newRolling(t, from)
	held, err := allocate(t.Context(), r.client, "holder", 3)
	require.NoError(t, err)
	r.awaitLevel(from.level)

	r.replace(2, r.newer)
	r.requireRefusesClients(2, from)
	r.requireGivesUpLeadership(2)
	_, err = allocate(t.Context(), r.client, "meanwhile", 1)
	require.NoError(t, err)
	require.Equal(t, from.level, r.level())

	r.nodes.Use(from.program(t))
	r.restart(2) // The old program still runs on the folder.

	r.replace(2, r.newer)
	r.replace(1, r.newer)
	r.awaitLevel(node.MinFeatureLevel)
	r.awaitExit(0, "upgrade this node")
	again, err := allocate(t.Context(), r.client, "holder", 3)
	require.NoError(t, err)
	require.Equal(t, held.Keys, again.Keys)
	require.Equal(t, held.Fence, again.Fence)
	if from.hasSigner() {
		key, signer := allocateRemote(t, r.nodes, r.client, "remote")
		chain := r.nodes.Beacon()
		require.Eventually(t, func() bool {
			_, err := signer.Sign(t.Context(), key, chain.Block(chain.Slot(time.Now()), 0))
			return err == nil
		}, patience, 100*time.Millisecond, "two of three members do not sign")
	}

	require.NoError(t, r.nodes.StartNode(t.Context(), 0))
	r.awaitLevel(fsm.FeatureLevel)
	require.NoError(t, r.nodes.AwaitReady(t.Context()))
}

// Members of 0.12.0 support the floor, whatever level their flag holds.
func TestRollingUpgradeOfAClusterThatIsHeldBelowTheFloor(t *testing.T) {
	t.Parallel()
	from := releases[slices.IndexFunc(releases, func(r release) bool { return !r.isBelowFloor() })]
	r := newRolling(t, from, "KEYSTEWARD_MAX_FEATURE_LEVEL=13")
	r.awaitLevel(13)
	r.replace(2, r.newer)
	r.awaitExit(2, "--max-feature-level 13: this version does not work below level 14")
	require.Equal(t, 13, r.level())

	r.nodes.Env = nil
	require.NoError(t, r.nodes.StartNode(t.Context(), 2))
	require.NoError(t, r.nodes.AwaitReady(t.Context()))
	r.awaitLevel(node.MinFeatureLevel) // A follower answers from its own state, which can lag.
	r.restart(1)
	r.restart(0)
	r.awaitLevel(fsm.FeatureLevel)
}

// replace restarts a node with a program, and does not wait until it is ready.
func (r *rolling) replace(i int, program string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	require.NoError(r.t, r.nodes.Signal(i, syscall.SIGTERM))
	require.NoError(r.t, r.nodes.AwaitEnd(ctx, i))
	r.nodes.Use(program)
	require.NoError(r.t, r.nodes.StartNode(ctx, i))
}

func (r *rolling) awaitLevel(level int) {
	r.t.Helper()
	require.Eventually(r.t, func() bool {
		cluster, err := r.client.Cluster(r.t.Context())
		return err == nil && cluster.FeatureLevel == level
	}, patience, 50*time.Millisecond, "the feature level is not %d", level)
}

func nameOf(i int) string { return fmt.Sprint("n", i+1) }

func (r *rolling) logHas(i int, text string) bool {
	log, err := os.ReadFile(r.nodes.Path(nameOf(i), "log"))
	return err == nil && strings.Contains(string(log), text)
}

func (r *rolling) awaitExit(i int, reason string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	require.NoError(r.t, r.nodes.AwaitEnd(ctx, i))
	require.True(r.t, r.logHas(i, reason), "the log lacks %q", reason)
}

// requireRefusesClients requires that a new member is not ready, and that it answers with the
// reason where it could have used its own state.
func (r *rolling) requireRefusesClients(i int, from release) {
	r.t.Helper()
	urls := []string{r.nodes.API(i) + "/v1/keys?consistency=stale"}
	if from.hasSigner() {
		urls = append(urls, r.nodes.Signers()[i]+"/api/v1/eth2/publicKeys", r.nodes.Signers()[i]+"/healthcheck")
	}
	for _, url := range urls {
		require.Eventually(r.t, func() bool {
			status, body := fetch(r.t.Context(), r.nodes, url)
			return status >= http.StatusInternalServerError && strings.Contains(body, "upgrade to 0.12.0 first")
		}, patience, 50*time.Millisecond, url)
	}
	status, body := fetch(r.t.Context(), r.nodes, r.nodes.API(i)+"/readyz")
	require.Equal(r.t, http.StatusServiceUnavailable, status)
	require.Contains(r.t, body, node.FloorCheck)
}

// requireGivesUpLeadership transfers leadership to the new member, which must pass it back.
func (r *rolling) requireGivesUpLeadership(i int) {
	r.t.Helper()
	require.Eventually(r.t, func() bool {
		cluster, err := r.client.Cluster(r.t.Context())
		if err == nil {
			target := slices.IndexFunc(cluster.Nodes, func(n wire.Node) bool { return node.NameOf(n.ID) == nameOf(i) })
			_, _ = r.client.Transfer(r.t.Context(), cluster.Nodes[target].ID)
		}
		return r.logHas(i, "needs a majority of the voters")
	}, patience, time.Second, "the new member was never elected")
}

// fetch returns the answer to an admin's GET request, or the status 0 if there is none.
func fetch(ctx context.Context, nodes *local.Nodes, url string) (status int, body string) {
	token, err := os.ReadFile(nodes.AdminToken())
	if err != nil {
		return 0, err.Error()
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err.Error()
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

// startTwoOfThree starts the first and the last member, and requires that they work at the floor,
// or at the release's level if that is higher.
func (c *cluster) startTwoOfThree() {
	c.t.Helper()
	c.configure()
	running := []int{0, members - 1}
	for _, i := range running {
		require.NoError(c.t, c.nodes.StartNode(c.t.Context(), i))
	}
	for _, i := range running {
		urls := []string{c.nodes.API(i) + "/readyz"}
		if c.from.hasSigner() {
			urls = append(urls, c.nodes.Signers()[i]+"/healthcheck")
		}
		for _, url := range urls {
			c.await(url, func() bool {
				status, _ := fetch(c.t.Context(), c.nodes, url)
				return status == http.StatusOK
			})
		}
	}
	cluster, err := c.clientWith(c.nodes.AdminToken()).Cluster(c.t.Context())
	require.NoError(c.t, err)
	require.Equal(c.t, max(c.from.level, node.MinFeatureLevel), cluster.FeatureLevel)
}
