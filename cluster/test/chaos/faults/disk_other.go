//go:build !linux

package faults

import (
	"context"
	"errors"
)

// MountDisk needs Linux.
func (s Cluster) MountDisk(int, int64) (unmount func() error, err error) {
	return nil, errors.ErrUnsupported
}

// DiskFull needs Linux.
func (s Cluster) DiskFull(i int, _ uint64) Fault {
	return New("disk of "+NodeName(i)+" full", func(context.Context) (func(context.Context) error, error) {
		return nil, errors.ErrUnsupported
	})
}

// LoopDisk needs Linux.
type LoopDisk struct{ node string }

// CheckLoopDisks reports that loop devices need Linux.
func CheckLoopDisks() error { return errors.ErrUnsupported }

// MountLoopDisk needs Linux.
func (s Cluster) MountLoopDisk(context.Context, int, int64) (_ *LoopDisk, unmount func() error, err error) {
	return nil, nil, errors.ErrUnsupported
}

func (*LoopDisk) freeze() error { return errors.ErrUnsupported }

func (*LoopDisk) thaw() error { return errors.ErrUnsupported }
