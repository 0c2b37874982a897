//go:build integration

package faults

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFrozenDiskHoldsWritesUntilItIsReleased(t *testing.T) {
	t.Parallel()
	require.NoError(t, CheckLoopDisks(), "this test needs root and loop devices")
	folder := filepath.Join(t.TempDir(), "n1")
	disk := &LoopDisk{folder: folder}
	require.NoError(t, disk.create(t.Context(), 32<<20))
	file, err := os.Create(filepath.Join(folder, "file"))
	require.NoError(t, err)
	defer file.Close()
	_, err = disk.Frozen().Inject(t.Context())
	require.NoError(t, err)
	written := make(chan error, 1)
	go func() {
		_, err := file.WriteString("text")
		written <- err
	}()
	require.Never(t, func() bool { return len(written) > 0 }, 100*time.Millisecond, 10*time.Millisecond)

	// The fault is not healed, as if the test had crashed.
	require.NoError(t, disk.close())
	require.NoError(t, <-written)
	require.NoFileExists(t, file.Name())
}

func TestPowerCutKeepsOnlyWhatWasSynced(t *testing.T) {
	t.Parallel()
	require.NoError(t, CheckLoopDisks(), "this test needs root and loop devices")
	disk := &LoopDisk{folder: filepath.Join(t.TempDir(), "n1")}
	require.NoError(t, disk.create(t.Context(), 32<<20))
	t.Cleanup(func() { require.NoError(t, disk.close()) })
	file, err := os.Create(filepath.Join(disk.folder, "file"))
	require.NoError(t, err)
	defer file.Close()
	_, err = file.WriteString("synced")
	require.NoError(t, err)
	require.NoError(t, file.Sync())
	_, err = file.WriteAt([]byte("cached"), 0)
	require.NoError(t, err)

	require.NoError(t, disk.CutPower(t.Context()))
	left, err := os.ReadFile(file.Name())
	require.NoError(t, err)
	require.Equal(t, "synced", string(left))
}
