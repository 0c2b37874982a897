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
	unmount, err := mountLoop(t.Context(), folder, 32<<20)
	require.NoError(t, err)
	root, err := os.Open(folder)
	require.NoError(t, err)
	defer root.Close()
	file, err := os.Create(filepath.Join(folder, "file"))
	require.NoError(t, err)
	defer file.Close()
	_, err = (&LoopDisk{root: root}).Frozen().Inject(t.Context())
	require.NoError(t, err)
	written := make(chan error, 1)
	go func() {
		_, err := file.WriteString("text")
		written <- err
	}()
	require.Never(t, func() bool { return len(written) > 0 }, 100*time.Millisecond, 10*time.Millisecond)

	// The fault is not healed, as if the test had crashed.
	require.NoError(t, unmount())
	require.NoError(t, <-written)
	require.NoFileExists(t, file.Name())
}
