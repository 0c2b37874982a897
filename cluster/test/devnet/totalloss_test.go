//go:build devnet

package devnet

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/programs"
)

// TestTotalLossIsRestoredFromABackup loses all nodes with their disks, and runs the runbook's four
// commands with a backup from a real S3 server.
//
//nolint:paralleltest // the devnet's folder holds one chain at a time
func TestTotalLossIsRestoredFromABackup(t *testing.T) {
	bucket := startBucket(t)
	s, keys := newSharedPool(t, 1, func(o *Options) { o.NodeFlags = bucket })
	s.add(keys)
	p := s.start("a")
	s.settle(p)
	settled := s.TimeOf(s.Now() + 1)
	var newest wire.ScheduledBackup
	s.await(t, "a backup with the pod", 6, func() bool {
		status, _ := s.client.Backups(t.Context())
		newest = status.Last
		return newest.MadeAt.After(settled)
	})
	s.alarms.Must("restore-unconfirmed")
	s.alarms.May("no-leader", "member-unreachable", "seed-missing", "keys-unserved", "block-missed", "deposits-stopped")
	s.replaceAllNodes()

	listed := regexp.MustCompile(`keysteward-\S+`).FindString(s.keysteward(t, "backup", "list"))
	require.Equal(t, newest.Name, listed, "the empty cluster has made no backup")
	s.keysteward(t, "restore", "--stored", listed, "--yes")
	s.keysteward(t, "tokens", "confirm", "--all")
	// An operator needs time for the checks, while the proxy reports every second.
	require.NoError(t, sleep.For(t.Context(), 2*time.Minute))
	began := s.Now()
	s.logf(t, "%s", s.keysteward(t, "restore", "confirm", "--validators-stopped", "--wait"))
	s.await(t, "an attestation", 3, func() bool { return p.status().Working })
	s.logf(t, "the pool signed %d slots after restore confirm; an epoch has %d", s.Now()-began, s.FirstSlot(1))
	require.LessOrEqual(t, s.Now()-began, s.FirstSlot(3)+1)
	require.Contains(t, s.keysteward(t, "restore", "status"), "would pay: nothing")
	s.keysteward(t, "deposits", "resume")

	first := s.EpochOf(s.Now()) + 1
	s.awaitSlot(t, s.FirstSlot(first+2)+1)
	duties, err := s.Duties(t.Context(), first)
	require.NoError(t, err)
	counts := countsOf(duties, (&pod{devnetTest: s.devnetTest, keys: keys}).indexes(t))
	s.logf(t, "on the chain in epoch %d: %+v", first, counts)
	require.Greater(t, counts.Attested, counts.MissedAttestations)
	status, _ := s.Nodes.Keysteward(t.Context(), "status")
	s.logf(t, "%s", status)
	overview, err := s.readOverview(t.Context(), t)
	require.NoError(t, err)
	require.False(t, slices.ContainsFunc(overview.Attention.Items, func(i wire.AttentionItem) bool {
		return i.Code == "signing-failed" || i.Code == "signature-refused"
	}), "the refusals during the restore are over")
}

func (s *sharedPool) replaceAllNodes() {
	for i := range s.Nodes.APIs() {
		require.NoError(s, s.Nodes.Signal(i, syscall.SIGKILL))
		require.NoError(s, s.Nodes.AwaitEnd(s.Context(), i))
		require.NoError(s, os.RemoveAll(s.Nodes.DataDir(i)))
	}
	s.logf(s.T, "killed all nodes and deleted their data")
	require.NoError(s, s.Nodes.Restart(s.Context()))
	require.NoError(s, s.Nodes.AwaitReady(s.Context()))
}

// startBucket starts an S3 server on loopback, and returns the flags with which nodes back up to
// it.
func startBucket(t *testing.T) []string {
	t.Helper()
	const key = "only-for-this-test"
	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "data", "backups"), 0o700))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "meta"), 0o700))
	credentials := filepath.Join(dir, "credentials")
	require.NoError(t, os.WriteFile(credentials,
		fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", key, key), 0o600))
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(loopback, "0"))
	require.NoError(t, err)
	require.NoError(t, listener.Close())
	server := exec.CommandContext(t.Context(), programs.Path(t, "versitygw"), "--access", key, "--secret", key,
		"--port", listener.Addr().String(), "posix", "--sidecar", filepath.Join(dir, "meta"),
		filepath.Join(dir, "data"))
	require.NoError(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() })
	return []string{
		"--backup-every", "1m", "--backup-to", "s3://backups/devnet", "--backup-s3-endpoint",
		"http://" + listener.Addr().String(),
		"--backup-s3-region", "us-east-1", "--backup-s3-path-style", "--backup-s3-credentials-file", credentials,
	}
}
