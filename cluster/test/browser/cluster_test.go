//go:build integration

package browser

import (
	"bytes"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/test/internal/launcher"
	"github.com/keysteward/keysteward/node/test/programs"
)

// cluster is that of `make run`: three nodes and a chain.
type cluster struct {
	*launcher.Cluster

	client *client.Client
}

func startCluster(t *testing.T, flags ...string) *cluster {
	t.Helper()
	c := &cluster{Cluster: launcher.ForTest(t, flags...)}
	var err error
	c.client, err = client.New(client.Config{Servers: c.Servers(), TokenFile: c.AdminTokenFile})
	require.NoError(t, err)
	t.Cleanup(c.client.Close)
	return c
}

// leader waits until a node other than the given one leads.
func (c *cluster) leader(t *testing.T, otherThan int) (i int) {
	t.Helper()
	require.Eventually(t, func() bool { i = c.FindLeader(t.Context()); return i >= 0 && i != otherThan },
		Patience, 20*time.Millisecond, "no leader")
	return i
}

func run(t *testing.T, program string, args ...string) {
	t.Helper()
	out, err := exec.Command(programs.Path(t, program), args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestPagesFromEmptyClusterToRestore(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "--funding-eth", "40")
	b := newTab(t, c.Nodes[(c.leader(t, -1)+1)%3].API)
	b.open("/")
	b.sees("Access token")
	b.check("signed-out")
	require.NoError(t, SignIn(b.ctx, c.AdminToken))
	require.Empty(t, b.value("document.cookie"))
	b.checkViews("empty", map[string][]string{
		"overview": {"Steps to the first validator"}, "assignments": {"No pod holds keys"}, "deposits": {"No deposits"},
		"clouds": {"No logical clouds"}, "cluster": {"In sync", "In use"},
	})

	b.open("/")
	_, _, err := c.client.Allocate(t.Context(),
		wire.AllocationRequest{Namespace: "default", Pod: "teku-0", PodUID: "uid-1", Keys: 2}, 0)
	require.NoError(t, err)
	b.sees("Copy address", "Missing")
	b.await(`document.title.startsWith("(")`)
	b.check("poor-overview")
	b.open("/ui/deposits")
	b.sees("Insufficient funds")
	b.check("poor-deposits")
	require.Equal(t, strings.ToLower(c.Chain.FundedAddress),
		b.value(`document.querySelector("[data-copy]").dataset.copy.toLowerCase()`))
	run(t, "keysteward-local", "fund", "--dir", c.Dir, "--eth", "100")
	b.sees("0 pending")

	var backup bytes.Buffer
	require.NoError(t, c.client.Backup(t.Context(), false, func(string) (io.Writer, error) {
		backup.Reset()
		return &backup, nil
	}))
	b.must(c.client.RestoreBackup(t.Context(), client.RestoreOptions{ForceOlder: true},
		func() (io.ReadCloser, int64, error) {
			return io.NopCloser(bytes.NewReader(backup.Bytes())), int64(backup.Len()), nil
		}))
	require.Eventually(t, func() bool {
		restore, _ := c.client.Restore(t.Context())
		return restore.Open && len(restore.Missing) == 0
	}, Patience, 50*time.Millisecond)
	b.open("/ui/cluster")
	b.click("Confirm restore")
	b.sees("is slashed")
	b.check("restore")
	b.press("validators stopped\r")
	b.sees("The restore number 1 was confirmed")
	restore, err := c.client.Restore(t.Context())
	require.NoError(t, err)
	require.Equal(t, b.value(`document.querySelector(".menu summary").innerText`), restore.ConfirmedBy)

	token := client.NewToken()
	created, err := c.client.CreateToken(t.Context(), token,
		client.TokenGrant{Name: "guest", Role: wire.TokenRoleViewer})
	require.NoError(t, err)
	b.open("/ui/activity?q=guest")
	b.await(`document.querySelector("#events")`) // the follower knows the token
	b.signIn(string(token))
	b.open("/assignments?q=teku")
	b.offline.Store(true)
	require.NoError(t, c.client.RevokeToken(t.Context(), created.ID))
	b.sees("Your session has ended")
	require.NoError(t, SignIn(b.ctx, c.AdminToken))
	require.Equal(t, "?q=teku", b.value("location.search"))
	b.click(restore.ConfirmedBy)
	b.click("Sign out")
	b.sees("Access token")
	b.open("/assignments")
	b.sees("teku-0", "Sign in")
	b.check("signed-out-public")
}

func TestPageSurvivesAKilledLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "--examples", "2", "--validators", "2", "--funding-eth", "600")
	b := newTab(t, c.Nodes[c.leader(t, -1)].API)
	b.signIn(c.AdminToken)
	b.sees("of requests to the signer")
	b.await(`[...document.querySelectorAll("#duties")].every(chart ` +
		`=> JSON.parse(chart.dataset.series)[1].some(missed => missed > 0))`)
	b.check("running-overview")
	b.open("/assignments")
	b.sees("Remote signer", " epoch")
	b.check("running-assignments")
	b.open("/ui/cluster")
	b.sees("99th percentile")
	b.click("Transfer leadership")
	b.sees("pause briefly")
	b.check("transfer")
	b.click("Transfer leadership")
	b.sees("Leadership was transferred")

	first := c.leader(t, -1)
	serving := c.Nodes[(first+1)%3]
	third := c.Nodes[(first+2)%3]
	b.server = serving.API // the session is valid on every node
	b.open("/")
	b.await(`window.notReloaded = true`)
	require.NoError(t, syscall.Kill(c.Nodes[first].PID, syscall.SIGKILL))
	b.await(fmt.Sprintf(`!["n%d", "None"].includes(document.querySelector("#leader").innerText) && window.notReloaded`,
		first+1))
	b.sees("Live", "Unreachable")
	require.NotContains(t, b.text(), "All is well")
	b.check("killed-overview")

	all := b.allViews()
	require.NoError(t, syscall.Kill(third.PID, syscall.SIGSTOP))
	defer syscall.Kill(third.PID, syscall.SIGCONT) //nolint:errcheck // only needed after a failure
	for name, path := range all {
		b.open(path)
		b.hasHeadline("No majority: nothing is signed or allocated")
		require.NotRegexp(t, "things? needs? attention", b.text())
		b.checkOutage("no-majority", name)
	}
	b.open(all["pod"])
	b.await(`document.querySelector("[data-dialog]").ariaDisabled`)
	require.NoError(t, syscall.Kill(third.PID, syscall.SIGCONT))
	b.hasHeadline("Pod default/")
	b.await(`!document.querySelector("[data-dialog]").ariaDisabled`)

	b.offline.Store(true)
	require.NoError(t, syscall.Kill(serving.PID, syscall.SIGSTOP))
	defer syscall.Kill(serving.PID, syscall.SIGCONT) //nolint:errcheck // the launcher can then stop it
	b.hasHeadline("This node does not answer")
	b.sees(" s old", "Pod default/")
	b.checkOutage("hung", "pod")
	b.click(fmt.Sprint("n", (first+2)%3+1))
	b.await(fmt.Sprintf(`decodeURIComponent(location.href) === %q && document.querySelector(".menu")`,
		third.API+all["pod"]))
}

func TestViewsWithSharedPool(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "--shared", "3")
	b := newTab(t, c.Nodes[c.leader(t, -1)].API)
	b.signIn(c.AdminToken)
	checkWideAndNarrow := func(situation string, texts map[string][]string) {
		b.screen(1280, "light")
		b.checkViews(situation, texts)
		b.screen(375, "light")
		b.checkViews(situation+"-phone", texts)
	}
	checkWideAndNarrow("shared", map[string][]string{
		"overview": {"6 validator keys are in use", "shared by 3 pods"}, "pools": {"2 copies of each key", "shared-2"},
		"assignments": {"shared-0", "Working"},
	})

	request := wire.AllocationRequest{Namespace: "default", Pod: "teku-0", PodUID: "uid-1", Keys: 2}
	_, _, err := c.client.Allocate(t.Context(), request, 0)
	require.NoError(t, err)
	checkWideAndNarrow("both", map[string][]string{
		"overview":    {"in 4 pods: 2 held, 6 shared"},
		"assignments": {"shared-0", "teku-0"},
	})
}
