//go:build integration

package deploy

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/programs"
)

// TestAlertsFireForRealNodes causes one fault after another in a cluster of real processes. After
// each, it scrapes the nodes and has promtool evaluate the chart's rules as if they had exported
// these values for over an hour.
func TestAlertsFireForRealNodes(t *testing.T) {
	t.Parallel()
	c := startScrapedCluster(t)
	c.awaitItems()
	scenes := []*alertCase{c.alertCase("healthy")}
	leader := c.leader().ID
	name := ownName.FindStringSubmatch(c.exported[leader])
	require.NotNil(t, name)
	delete(c.exported, leader)
	blind := c.alertCase("the leader is not scraped", "KeystewardMemberNotScraped")
	scenes = append(scenes, blind.fires("65m", "member", name[1]))

	_, err := c.api.CreateToken(t.Context(), client.NewToken(), client.TokenGrant{
		Name: "validator", Role: wire.TokenRolePod, Namespaces: []string{"default"}, Pod: "validator", MaxKeys: 1,
		Expires: time.Now().Add(5 * time.Second),
	})
	require.NoError(t, err)
	c.awaitItems("token-expiring")
	scenes = append(scenes, c.alertCase("a token expires", "KeystewardTokenEnds"))

	c.voteTwice()
	c.awaitItems("signature-refused", "token-expiring")
	twice := c.alertCase("a double vote", "KeystewardTokenEnds", "KeystewardTwoValidators")
	scenes = append(scenes, twice.pages("65m", "TokenEnds",
		`TwoValidators code="signature-refused",pool="default",pod_namespace="default",pod_name="twice"`))

	c.killPool()
	items := []string{"keys-unserved", "signature-refused", "token-expiring"}
	alerts := []string{"KeystewardKeysUnserved", "KeystewardTokenEnds", "KeystewardTwoValidators"}
	c.awaitItems(items...)
	scenes = append(scenes, c.alertCase("the pool is killed", alerts...))

	c.restartLeader()
	c.awaitItems(items...)
	requireAlertCases(t, append(scenes, c.alertCase("another node leads", alerts...)))
}

// scrapedCluster is a running keysteward-local with a shared pool of three validators.
type scrapedCluster struct {
	t          *testing.T
	dir, token string
	launcher   *exec.Cmd
	out        *logtest.Log
	api        *client.Client
	// exported has the metrics with which awaitItems was last satisfied, by node ID.
	exported map[string]string
}

func startScrapedCluster(t *testing.T) *scrapedCluster {
	t.Helper()
	c := &scrapedCluster{t: t, dir: t.TempDir(), out: new(logtest.Log), exported: map[string]string{}}
	c.launcher = exec.Command(programs.Path(t, "keysteward-local"),
		"--keysteward", programs.Path(t, "keysteward"), "--dir", c.dir,
		"--api-port", "0", "--raft-port", "0", "--chain-port", "0", "--shared", "3")
	c.launcher.Stdout = c.out
	c.launcher.Stderr = c.out
	require.NoError(t, c.launcher.Start())
	t.Cleanup(func() {
		_ = c.launcher.Process.Signal(syscall.SIGTERM)
		_ = c.launcher.Wait()
	})
	require.EventuallyWithT(t, func(ct *assert.CollectT) {
		require.Contains(ct, c.out.String(), "Ctrl-C stops")
	}, 4*patience, tick)

	config := client.Config{TokenFile: c.file().AdminTokenFile}
	for _, n := range c.file().Nodes {
		config.Servers = append(config.Servers, n.API)
	}
	token, err := os.ReadFile(config.TokenFile)
	require.NoError(t, err)
	c.token = strings.TrimSpace(string(token))
	c.api, err = client.New(config)
	require.NoError(t, err)
	t.Cleanup(c.api.Close)
	return c
}

func (c *scrapedCluster) file() local.ClusterFile {
	c.t.Helper()
	file, err := local.ReadClusterFile(c.dir)
	require.NoError(c.t, err)
	return file
}

func (c *scrapedCluster) leader() local.ClusterNode {
	c.t.Helper()
	file := c.file()
	i := file.FindLeader(c.t.Context())
	require.NotEqual(c.t, -1, i)
	return file.Nodes[i]
}

// voteTwice asks every node, because a node that is killed forgets what it has refused. The pod
// then goes on attesting, so that it misses no duties.
func (c *scrapedCluster) voteTwice() {
	c.t.Helper()
	request := wire.AllocationRequest{
		Namespace: "default", Pod: "twice", PodUID: uuid.NewString(), Keys: 1, RemoteSigner: true,
	}
	allocation, _, err := c.api.Allocate(c.t.Context(), request, patience)
	require.NoError(c.t, err)
	chain := c.file().Beacon
	slot := chain.Slot(time.Now())
	var urls []string
	for _, n := range c.file().Nodes {
		urls = append(urls, n.Signer)
	}
	signer := duties.New(urls, request.PodUID, c.token, nil)
	c.t.Cleanup(signer.Close)
	_, err = signer.Sign(c.t.Context(), allocation.Keys[0], chain.Attestation(slot, 0))
	require.NoError(c.t, err)
	for _, url := range urls {
		one := duties.New([]string{url}, request.PodUID, c.token, nil)
		c.t.Cleanup(one.Close)
		_, err = one.Sign(c.t.Context(), allocation.Keys[0], chain.Attestation(slot, 1))
		require.ErrorContains(c.t, err, "could be slashed")
	}

	var attesting sync.WaitGroup
	c.t.Cleanup(attesting.Wait)
	attesting.Go(func() {
		for next := slot + chain.SlotsPerEpoch; ; next += chain.SlotsPerEpoch {
			if sleep.For(c.t.Context(), time.Until(chain.Start(next))) != nil {
				return
			}
			// A failure would show as an alert.
			_, _ = signer.Sign(c.t.Context(), allocation.Keys[0], chain.Attestation(next, 0))
		}
	})
}

func (c *scrapedCluster) killPool() {
	c.t.Helper()
	pods := regexp.MustCompile(`shared-\d .* PID (\d+)`).FindAllStringSubmatch(c.out.String(), -1)
	require.Len(c.t, pods, 3)
	for _, pod := range pods {
		pid, err := strconv.Atoi(pod[1])
		require.NoError(c.t, err)
		require.NoError(c.t, syscall.Kill(pid, syscall.SIGKILL))
	}
}

func (c *scrapedCluster) restartLeader() {
	c.t.Helper()
	leader := c.leader()
	require.NoError(c.t, syscall.Kill(leader.PID, syscall.SIGKILL))
	require.Eventually(c.t, func() bool {
		// The signal restarts the nodes whose end the launcher has noticed.
		return c.launcher.Process.Signal(syscall.SIGHUP) == nil && !slices.Contains(c.file().Nodes, leader)
	}, patience, 10*tick)
}

var (
	sampleLine = regexp.MustCompile(`(?m)^(keysteward_\w+)(?:\{(.*)\})? (\S+)$`)
	raisedItem = regexp.MustCompile(`(?m)^keysteward_attention\{code="([a-z-]+)".*\} [1-9]`)
	ownName    = regexp.MustCompile(`(?m)^keysteward_member_info\{member="(n\d)"\} 1$`)
	// notReady matches what a node exports until it has caught up with the others.
	notReady = regexp.MustCompile(`(?m)^keysteward_ready\{.*\} 0$`)
	// targetLabel matches a label that Prometheus renames, because it gives each target a label of
	// that name.
	targetLabel = regexp.MustCompile(`\b(namespace|pod)="`)
)

func (c *scrapedCluster) metrics(t require.TestingT, n local.ClusterNode) string {
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, n.API+"/metrics", nil)
	require.NoError(t, err)
	request.Header.Set("Authorization", "Bearer "+c.token)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, response.StatusCode, "%s", text)
	return string(text)
}

// awaitItems waits until the cluster is whole, and its nodes export exactly these codes of the
// attention list between them.
func (c *scrapedCluster) awaitItems(codes ...string) {
	c.t.Helper()
	require.EventuallyWithT(c.t, func(ct *assert.CollectT) {
		var raised []string
		leaders := 0
		for _, n := range c.file().Nodes {
			text := c.metrics(ct, n)
			c.exported[n.ID] = text
			require.Empty(ct, notReady.FindString(text))
			if strings.Contains(text, "\nkeysteward_leader 1\n") {
				leaders++
				require.Contains(ct, text, "\nkeysteward_failure_tolerance 1\n")
			}
			for _, item := range raisedItem.FindAllStringSubmatch(text, -1) {
				raised = append(raised, item[1])
			}
		}
		require.Equal(ct, 1, leaders)
		slices.Sort(raised)
		require.Equal(ct, codes, slices.Compact(raised))
	}, 4*patience, 25*tick)
}

// alertCase returns a case with the series that awaitItems saw last, in which exactly these alerts
// must fire.
func (c *scrapedCluster) alertCase(name string, alerts ...string) *alertCase {
	c.t.Helper()
	s := &alertCase{Name: name, Interval: "5m"}
	for id, text := range c.exported {
		for _, sample := range sampleLine.FindAllStringSubmatch(text, -1) {
			s.with(sample[1], id, targetLabel.ReplaceAllString(sample[2], `exported_$1="`), sample[3]+"x14")
		}
	}
	check := alertCaseCheck{Expr: `group by (alertname) (ALERTS{alertstate="firing"})`, At: "65m"}
	for _, alert := range alerts {
		check.Samples = append(check.Samples, alertCaseSample{fmt.Sprintf("{alertname=%q}", alert), 1})
	}
	s.Checks = []alertCaseCheck{check}
	return s
}
