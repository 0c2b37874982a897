//go:build integration

package scenarios

import (
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestRotatedKEKIsStillNeededByAnOlderBackup(t *testing.T) {
	t.Parallel()
	d := &backupTest{t: t, launcher: newLauncher(t, 1), folder: t.TempDir()}
	flags := []string{"--backup-every", backupInterval.String(), "--backup-to", d.folder}
	d.Flags = func(int) []string { return flags }
	require.NoError(t, d.StartNodes(t.Context()))
	require.NoError(t, d.InitSeed(t.Context())) // An empty cluster makes no backup.
	name := d.awaitBackups(1)[0]
	old := d.sealStatus(t).Keys[0].ID

	next := d.Path("next-kek")
	writeNewKey(t, next)
	flags = append(flags, "--seal", "file:"+next)
	d.stopNode(t, 0, syscall.SIGKILL)
	d.startNode(t, 0)
	require.NoError(t, d.AwaitReady(t.Context()))
	var added []wire.SealKey
	require.Eventually(t, func() bool {
		added = slices.DeleteFunc(d.sealStatus(t).Keys, func(k wire.SealKey) bool { return k.ID == old })
		return len(added) == 1
	}, patience, pollTime)

	run := func(group string, args ...string) string {
		out, err := d.keysteward(t, group, args...)
		require.NoError(t, err, out)
		return out
	}
	run("seal", "add", added[0].ID)
	require.Contains(t, run("seal", "remove", old), "still need "+old+": 1 of 1\n  "+name+"\n")
	require.Contains(t, run("backup", "status", "--files"), name+"  "+old+"\n")
	var out strings.Builder
	require.NoError(t, d.Execute(t.Context(), []string{"backup", "show", filepath.Join(d.folder, name)}, &out, &out))
	require.Contains(t, out.String(), old)
}
