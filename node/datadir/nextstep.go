package datadir

import (
	"errors"
	"fmt"
	"syscall"
)

const emptyFolderStep = "If the other members are a majority, start this node with an empty data folder: " +
	"docs/runbook.md#a-disk-is-lost. Never empty the folders of half or more of the voters"

const outdatedCopyStep = "Either folder can lack what the other has signed, so neither may sign again as it is. " +
	"Stop both nodes and any other members now, and keep them from starting. Then run keysteward cluster recover " +
	"on one of the folders: its low watermark covers what either has signed. " +
	"docs/runbook.md#a-node-is-a-copy has the steps, and a shorter way for clusters of three or more"

// WithNextStep appends advice for the operator to an error about the data folder.
func WithNextStep(err error) error {
	var step string
	switch {
	case errors.Is(err, ErrFolderLost):
		step = "If it was only unmounted or moved, restore it and start the node again. " + emptyFolderStep
	case errors.Is(err, ErrOutdatedCopy):
		step = outdatedCopyStep
	case errors.Is(err, ErrDamaged):
		step = emptyFolderStep
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		step = "Enlarge the disk or free space, then start the node again: docs/runbook.md#a-disk-is-full"
	case errors.Is(err, syscall.EIO):
		step = "Check the disk and its cables, and the kernel's log. " +
			"If the disk is lost: docs/runbook.md#a-disk-is-lost"
	default:
		return withOwner(err)
	}
	return fmt.Errorf("%w. %s", err, step)
}
