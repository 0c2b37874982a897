package datadir

import (
	"fmt"
	"io/fs"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrorsOfTheDataFolderNameTheNextStep(t *testing.T) {
	t.Parallel()
	for step, cause := range map[string]error{
		"docs/runbook.md#a-disk-is-full":     syscall.ENOSPC,
		"Enlarge the disk or free space":     syscall.EDQUOT,
		"Check the disk":                     syscall.EIO,
		"docs/runbook.md#a-disk-is-lost":     ErrDamaged,
		"If it was only unmounted or moved,": ErrFolderLost,
	} {
		err := WithNextStep(fmt.Errorf("write /data/raft: %w", cause))
		require.ErrorIs(t, err, cause)
		require.ErrorContains(t, err, "write /data/raft: "+cause.Error()+". ")
		require.ErrorContains(t, err, step)
		require.NotContains(t, err.Error(), "\n")
		require.Less(t, len(err.Error()), 400, "two lines")
	}
	require.Equal(t, fs.ErrNotExist, WithNextStep(fs.ErrNotExist))
}
