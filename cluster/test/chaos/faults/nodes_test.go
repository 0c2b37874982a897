//go:build integration

package faults_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/node/failpoint"
)

// TestFaultsOfNodes injects all faults into one cluster, one after the other. Each must have its
// effect and heal.
func TestFaultsOfNodes(t *testing.T) { //nolint:tparallel // one cluster, one after the other
	t.Parallel()
	s := startCluster(t, nil)
	t.Run("kill", func(t *testing.T) { //nolint:paralleltest // one after the other
		s.t = t
		heal := s.inject(s.Kill(0))
		require.Zero(t, s.status(0, "/livez"))
		heal()
	})
	t.Run("pause", func(t *testing.T) { //nolint:paralleltest // one after the other
		s.t = t
		heal := s.inject(s.Pause(1))
		// The signal takes effect with a delay.
		require.Eventually(t, func() bool { return s.status(1, "/livez") == 0 }, patience, tick, "it does not answer")
		s.requireProgress()
		heal()
	})
	//nolint:paralleltest // one after the other
	for i, how := range []failpoint.LogFault{failpoint.LogBroken, failpoint.LogUnsynced, failpoint.LogFull} {
		t.Run("log "+string(how), func(t *testing.T) {
			s.t = t
			mark := s.mark(i)
			heal := s.inject(s.LogFails(i, how))
			s.logged(i, mark, "disk failed: stopping")
			s.requireProgress()
			heal()
		})
	}
	t.Run("log fails from the start", func(t *testing.T) { //nolint:paralleltest // one after the other
		s.t = t
		heal := s.inject(s.Kill(0))
		require.NoError(t, s.Points.FailLog(faults.NodeName(0), failpoint.LogFull))
		mark := s.mark(0)
		require.NoError(t, s.Nodes.StartNode(t.Context(), 0))
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		require.NoError(t, s.Nodes.AwaitEnd(ctx, 0), "the node still runs without its disk")
		s.logged(0, mark, "disk failed: stopping")
		require.NoError(t, s.Points.HealLog(faults.NodeName(0)))
		heal()
	})
	t.Run("logs stall", func(t *testing.T) { //nolint:paralleltest // one after the other
		s.t = t
		var leader int
		require.Eventually(t, func() bool { leader = s.leader(); return leader >= 0 }, patience, tick)
		// One disk is left, so nothing may be acknowledged. An election cannot succeed either.
		healLeader, err := s.LogStalls(leader, time.Hour).Inject(t.Context())
		require.NoError(t, err)
		healFollower := s.inject(s.LogStalls((leader+1)%3, time.Hour))
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		out, err := s.Nodes.Keysteward(ctx, "tokens", "create", "stalled", "--role", "viewer")
		waited := ctx.Err() != nil
		require.NoError(t, healLeader(t.Context()))
		healFollower()
		require.Error(t, err, out)
		require.True(t, waited, out)
	})
	t.Run("clocks", func(t *testing.T) { //nolint:paralleltest // one after the other
		s.t = t
		out := filepath.Join(t.TempDir(), "token")
		text, err := s.Nodes.Keysteward(t.Context(), "tokens", "create", "for-a-day",
			"--role", "viewer", "--expires-in", "24h", "--out", out)
		require.NoError(t, err, text)
		token, err := os.ReadFile(out)
		require.NoError(t, err)
		const year = 365 * 24 * time.Hour
		answers := func(i, status int) {
			t.Helper()
			// Such a clock rejects the members' certificates. So a follower that needs a new
			// connection to ask the leader about an expired token tries for two seconds, and only
			// then refuses the token itself.
			require.EventuallyWithT(t, func(c *assert.CollectT) {
				assert.Equal(c, status, s.get(i, "/v1/keys?consistency=stale", string(token), patience))
			}, patience, tick)
		}
		for i, by := range []time.Duration{-year, year, 2 * year} {
			answers(i, http.StatusOK)
			heal := s.inject(s.ClockOff(i, by))
			s.requireProgress()
			if by > 0 {
				answers(i, http.StatusUnauthorized) // it has expired
			}
			heal()
			answers(i, http.StatusOK)
		}
	})
	t.Run("disk lost", func(t *testing.T) { //nolint:paralleltest // one after the other
		s.t = t
		before := s.nodeID(0)
		s.inject(s.Replace(0))()
		require.NotEqual(t, before, s.nodeID(0), "the node rejoins with a new ID")
	})
}

// A node that cannot store the new cluster stops, and bootstraps it after a restart with a working
// disk.
func TestBootstrapWithoutADisk(t *testing.T) {
	t.Parallel()
	s := startCluster(t, nil)
	for i := range 3 {
		s.inject(s.Kill(i))
	}
	for i := range 3 {
		require.NoError(t, s.EmptyDisk(i))
	}
	first := faults.NodeName(0)
	mark := s.mark(0)
	require.NoError(t, s.Nodes.StartNode(t.Context(), 0))
	s.logged(0, mark, "cluster not bootstrapped yet")
	require.NoError(t, s.Points.FailLog(first, failpoint.LogBroken))
	for i := range 3 {
		require.NoError(t, s.Nodes.StartNode(t.Context(), i))
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, s.Nodes.AwaitEnd(ctx, 0), "the node still runs without its disk")
	s.logged(0, mark, "bootstrapping cluster")
	s.logged(0, mark, "disk failed: stopping")
	log, err := os.ReadFile(s.Nodes.LogFile(0))
	require.NoError(t, err)
	require.NotContains(t, string(log), "shutdown timed out")
	require.NoError(t, s.Points.HealLog(first))
	require.NoError(t, s.Nodes.StartNode(t.Context(), 0))
	s.awaitHealthy()
}

// Each damage of files is detected at the start, and the suggested recovery works.
func TestDamagedFilesAreDetectedAndRecovered(t *testing.T) { //nolint:tparallel // one cluster, one after the other
	t.Parallel()
	s := startCluster(t, func(s *testCluster) { require.NoError(t, s.Points.SnapshotOften()) })
	r := rand.New(rand.NewPCG(1, 0))
	for at, d := range faults.Damages() { //nolint:paralleltest // one after the other
		t.Run(string(d), func(t *testing.T) {
			s.t = t
			i := at % 3
			before := s.nodeID(i)
			mark := s.mark(i)
			var undo func(context.Context) error
			require.EventuallyWithT(t, func(c *assert.CollectT) { // the snapshot is created later
				var err error
				undo, err = s.Damage(i, d, r).Inject(t.Context())
				if errors.Is(err, faults.ErrNothingToDamage) {
					s.awaitHealthy()
				}
				require.NoError(c, err)
			}, patience, tick)
			s.logged(i, mark, "docs/runbook.md#a-disk-is-lost")
			s.requireProgress()
			require.NoError(t, undo(t.Context()))
			s.awaitHealthy()
			require.NotEqual(t, before, s.nodeID(i), "the node rejoins with a new ID")
		})
	}
}

func TestFullDiskIsInjected(t *testing.T) {
	t.Parallel()
	require.Zero(t, os.Geteuid(), "this test needs root, to mount a disk in memory")
	s := startCluster(t, func(s *testCluster) {
		for i := range 3 {
			unmount, err := s.MountDisk(i, 48<<20)
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, unmount()) })
		}
	})
	const (
		low  = 1 << 20
		full = 0
	)
	for i, left := range []uint64{low, full} {
		heal := s.inject(s.DiskFull(i, left))
		require.Eventually(t, func() bool { return s.status(i, "/readyz") != 200 }, patience, tick, "it is not ready")
		s.logged(i, 0, "disk")
		s.requireProgress()
		heal()
	}
	_, err := s.DiskFull(0, 0).Inject(t.Context())
	require.NoError(t, err)
}
