//go:build integration

package oncall

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/programs"
)

var update = flag.Bool("update", false, "rewrite the records in testdata")

const (
	// watched outlasts KeystewardNotReady, the slowest alert about nodes, and its notification.
	watched = 17 * time.Minute / speed

	dutiesDone  = "Duties done"
	missesByPod = "Missed attestations, by pod"
)

// incident happens to a cluster of its own, and is recorded in testdata under its name.
type incident struct {
	name string
	pods int
	play func(scene, *testing.T)
	// afterwards, if set, runs when the record has been compared.
	afterwards func(scene, *testing.T)
}

var incidents = []incident{
	{name: "rolling-restart", pods: 1, play: scene.rollingRestart},
	{name: "dead-follower", pods: 1, play: scene.deadFollower},
	{name: "lost-majority", pods: 1, play: scene.lostMajority, afterwards: scene.outageIsCounted},
	{name: "all-nodes-down", pods: 1, play: scene.allNodesDown},
	{name: "two-dead-pods", pods: 3, play: scene.twoDeadPods, afterwards: scene.podsAreCounted},
}

// scene is a cluster with all that watches it.
type scene struct {
	*cluster

	prometheus   *prometheus
	alertmanager *alertmanager
	dashboard    dashboard
}

// TestWhoIsPaged plays all incidents at once. It mostly waits, so its subtests do not call
// t.Parallel, which would let only a few of them run.
//
//nolint:paralleltest,tparallel // see above
func TestWhoIsPaged(t *testing.T) {
	t.Parallel()
	a := startAlertmanager(t)
	programs.Path(t, "prometheus") // It may have to be downloaded, and the clusters need not wait.
	var clusters []*cluster
	for _, i := range incidents {
		clusters = append(clusters, startCluster(t, i.name, i.pods))
	}
	for _, c := range clusters {
		c.activateKeys(t)
	}
	for _, c := range clusters {
		c.awaitHealth(t)
	}
	p := startPrometheus(t, a.address, clusters)
	var running sync.WaitGroup
	for n, i := range incidents {
		s := scene{cluster: clusters[n], prometheus: p, alertmanager: a}
		running.Go(func() { t.Run(i.name, func(t *testing.T) { s.run(t, i) }) })
	}
	t.Run("grave-change", a.reportsGraveChanges)
	running.Wait()
}

func (s scene) run(t *testing.T, i incident) {
	t.Helper()
	s.dashboard = openDashboard(t, s.prometheus, s.job)
	require.EventuallyWithT(t, func(ct *assert.CollectT) {
		require.Positive(ct, s.dashboard.figure(t.Context(), ct, dutiesDone))
	}, patience, tick)
	began := time.Now()
	i.play(s, t)
	s.prometheus.awaitRules(t, began.Add(watched))
	s.requireRecord(t)
	require.Subset(t, graphsWithoutCause, s.dashboard.emptyGraphs(t))
	if i.afterwards != nil {
		i.afterwards(s, t)
	}
}

// graphsWithoutCause may be empty, because what they show does not happen in every incident.
var graphsWithoutCause = []string{
	missesByPod, "Why deposits wait", "Pods of shared pools", "Unserved keys", "Keys by pool", "Quarantined keys",
	"Rejected requests", "Clouds", "Cloud certificates", "Node certificates expire in", "Validators before Izar",
}

func (s scene) rollingRestart(t *testing.T) {
	t.Helper()
	for _, node := range s.leaderLast(t) {
		require.NoError(t, syscall.Kill(node.PID, syscall.SIGTERM))
		s.restart(t, node)
		s.awaitHealth(t)
		// Otherwise a busy machine could hide from Prometheus that the cluster has recovered.
		s.prometheus.await(t, fmt.Sprintf(`count(timestamp(keysteward_leader{job=%q}) > %d) == 3`,
			s.job, time.Now().Unix()+1))
	}
}

func (s scene) deadFollower(t *testing.T) {
	t.Helper()
	s.kill(t, s.leaderLast(t)[0])
}

func (s scene) lostMajority(t *testing.T) {
	t.Helper()
	s.kill(t, s.leaderLast(t)[1:]...)
}

// outageIsCounted requires that the duties which were missed without a leader reach the dashboard.
func (s scene) outageIsCounted(t *testing.T) {
	t.Helper()
	for _, node := range s.Nodes {
		if node.ID == s.killed[0] {
			s.restart(t, node)
		}
	}
	require.EventuallyWithT(t, func(ct *assert.CollectT) {
		for _, title := range []string{dutiesDone, "Duties done in 24 hours", "Attestations included, by pool"} {
			require.Less(ct, s.dashboard.figure(t.Context(), ct, title), 0.9, title)
		}
	}, patience, tick)
}

// allNodesDown kills the last node when the lost majority has paged. The record's order shows that
// the pager is never without a firing alert.
func (s scene) allNodesDown(t *testing.T) {
	t.Helper()
	nodes := s.leaderLast(t)
	s.kill(t, nodes[1:]...)
	s.alertmanager.await(t, s.job, "firing alertname=KeystewardNoLeader")
	s.kill(t, nodes[0])
	s.alertmanager.await(t, s.job, "resolved alertname=KeystewardNoLeader")
}

// twoDeadPods kills the second pod when the first one's alert has been silenced.
func (s scene) twoDeadPods(t *testing.T) {
	t.Helper()
	s.pods[0].kill()
	s.alertmanager.await(t, s.job, podName(0))
	for _, n := range s.alertmanager.notifications(s.job) {
		s.alertmanager.silence(t, n.CommonLabels)
	}
	s.pods[1].kill()
	s.alertmanager.await(t, s.job, podName(1))
}

func (s scene) podsAreCounted(t *testing.T) {
	t.Helper()
	require.EventuallyWithT(t, func(ct *assert.CollectT) {
		missed := fmt.Sprint(s.dashboard.now(t.Context(), ct, missesByPod))
		require.Contains(ct, missed, podName(0))
		require.Contains(ct, missed, podName(1))
	}, patience, tick)
}

// reportsGraveChanges checks the one route that no incident takes.
func (a *alertmanager) reportsGraveChanges(t *testing.T) {
	t.Helper()
	const alert = `[{"labels": {"alertname": "KeystewardGraveChange", "severity": "warning", "job": "other"}}]`
	call(t.Context(), t, http.MethodPost, "http://"+a.address+"/api/v2/alerts", alert)
	a.await(t, "other", "security: firing")
	a.await(t, "other", "team: firing")
}

func (s scene) requireRecord(t *testing.T) {
	t.Helper()
	path := filepath.Join("testdata", s.job+".txt")
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(s.record(t, t)), 0o600))
	}
	recorded := read(t, path)
	require.EventuallyWithT(t, func(ct *assert.CollectT) {
		require.Equal(ct, recorded, s.record(t, ct), "if this is intended, repeat with -update")
	}, patience/4, 4*tick)
}

func (s scene) record(t *testing.T, check require.TestingT) string {
	t.Helper()
	lines := []string{"# Notifications"}
	for _, n := range s.alertmanager.notifications(s.job) {
		lines = append(lines, s.nameByFate(n.String()))
	}
	screen := strings.Split(s.nameByFate(strings.Join(s.dashboard.screen(t.Context(), check), "\n")), "\n")
	slices.Sort(screen)
	return strings.Join(slices.Concat(lines, []string{"", "# Dashboard"}, screen), "\n") + "\n"
}
