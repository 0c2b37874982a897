package cli

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

func TestHoldLeaseNeedsPodAndMemory(t *testing.T) {
	t.Parallel()
	sh := at(clienttest.Start(t, 1))
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--memory", "m"}, "unknown pod"},
		{[]string{"--pod", "p", "--pod-uid", "u"}, "--memory is required"},
		{[]string{"--pod", "p", "--pod-uid", "u", "--memory", "m", "--grace", "-1s"}, "must not be negative"},
		{[]string{"--pod", "P", "--pod-uid", "u", "--memory", "m"}, "pod"},
	} {
		got := sh.run(t, append([]string{"hold"}, c.args...)...)
		require.Equal(t, ExitUsage, got.code, got.err)
		require.Contains(t, got.err, c.want)
	}
}

// The test has a folder of its own in place of /proc, so that nothing is killed if the check fails.
func TestHoldLeaseRejectsHostProcesses(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]struct {
		namespace, wantText string
		code                int
	}{
		"host": {"pid:[4026531836]", "refusing to stop all processes on the machine", ExitFailure},
		"pod":  {"pid:[4026532001]", "", ExitOK},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sh := at(clienttest.Start(t, 1))
			sh.proc = t.TempDir()
			require.NoError(t, os.MkdirAll(filepath.Join(sh.proc, "self", "ns"), 0o700))
			require.NoError(t, os.Symlink(want.namespace, filepath.Join(sh.proc, "self", "ns", "pid")))
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			sh.ctx = ctx
			got := sh.run(t, "hold", "--pod", "p", "--pod-uid", "u",
				"--memory", filepath.Join(t.TempDir(), "m"), "--health", "127.0.0.1:0")
			require.Equal(t, want.code, got.code, got.err)
			require.Contains(t, got.err, want.wantText)
		})
	}
}

func TestAllocateWritesSlashingProtectionWatermarks(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	dir := t.TempDir()
	name := filepath.Join(dir, "protection.json")
	got := at(cluster).run(t,
		allocateArgs(filepath.Join(dir, "keys"), "a", "1", "teku", "--slashing-protection", name)...)
	require.Zero(t, got.code, got.err)
	var f struct {
		Data []struct {
			Pubkey       string
			SignedBlocks []struct{ Slot string } `json:"signed_blocks"`
		}
	}
	data, err := os.ReadFile(name)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(data, &f))
	require.Len(t, f.Data, 1)
	require.Equal(t, cluster.Key(0).PublicKey().String(), f.Data[0].Pubkey)
	require.Regexp(t, `^[1-9][0-9]{6,}$`, f.Data[0].SignedBlocks[0].Slot, "the slot of our clock")
}
