//go:build e2e

package e2e

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

// mostSilence is the maximum time between two acknowledged allocations during a rolling restart. It
// only detects hangs: `make bench` measures the real time.
const mostSilence = 30 * time.Second

// rollingRestart restarts all members while a pod repeatedly requests its keys. With the client's
// retries, no request may fail.
func rollingRestart(t *testing.T, s *kubeCluster) {
	t.Helper()
	before := s.awaitAgreement(t)
	s.kubectl(t, "delete", "pod", "load", "-n", validators, "--ignore-not-found")
	s.kubectl(t, "apply", "-f", "cluster/deploy/e2e/testdata/load.yaml")
	s.awaitReady(t, validators, "load", "")

	s.kubectl(t, "rollout", "restart", "statefulset/keysteward", "-n", system)
	s.awaitAll(t, system, "keysteward")
	s.awaitAllMembers(t, 3)
	s.leader(t, "")

	await(t, 10*time.Second, "the load goes on", func(c *assert.CollectT) {
		out, err := s.try(t.Context(), "", "bin/tools/kubectl", "logs", "load", "-n", validators,
			"--tail=1", "--since=2s")
		require.NoError(c, err)
		require.Contains(c, out, "done")
	})
	load := s.pod(t, validators, "load")
	require.Equal(t, corev1.PodRunning, load.Status.Phase)
	count, longest := s.pauses(t)
	t.Logf("%d allocations, none failed; the longest pause between two was %v", count, longest)
	require.Less(t, longest, mostSilence)
	s.kubectl(t, "delete", "pod", "load", "-n", validators)
	require.Equal(t, before, s.awaitAgreement(t))
}

// pauses returns the number of acknowledged allocations, and the longest time between two.
func (s *kubeCluster) pauses(t *testing.T) (count int, longest time.Duration) {
	t.Helper()
	var last float64
	for line := range strings.Lines(s.kubectl(t, "logs", "load", "-n", validators)) {
		fields := strings.Fields(line)
		if len(fields) != 2 {
			continue
		}
		require.NotEqual(t, "failed", fields[0], "an allocation failed that the client repeats")
		if fields[0] != "done" {
			continue
		}
		at, err := strconv.ParseFloat(fields[1], 64)
		require.NoError(t, err)
		count++
		if last > 0 {
			longest = max(longest, time.Duration((at-last)*float64(time.Second)))
		}
		last = at
	}
	return count, longest
}

var failoverLines = regexp.MustCompile(`(?m)^(\S+) .*(?:leader refuses connections|leadership session started)`)

// logFailover logs when the next leader began its election and its session. All nodes have this
// machine's clock.
func (s *kubeCluster) logFailover(t *testing.T, next corev1.Pod, killed time.Time) {
	t.Helper()
	log := s.kubectl(t, "logs", next.Name, "-n", system, "--timestamps")
	for _, m := range failoverLines.FindAllStringSubmatch(log, -1) {
		if at, err := time.Parse(time.RFC3339Nano, m[1]); err == nil && at.After(killed) {
			t.Logf("%v after the kill: %s", at.Sub(killed).Round(time.Millisecond), m[0])
		}
	}
}
