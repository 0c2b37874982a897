package faults

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// ballast is the file that fills a disk.
const ballast = "ballast"

// MountDisk mounts a separate disk in memory for a node that was not started yet. Call unmount
// after the node has stopped; it leaves a copy of the data in the node's folder.
func (s Cluster) MountDisk(i int, bytes int64) (unmount func() error, err error) {
	data := s.Nodes.DataDir(i)
	if err := os.MkdirAll(data, 0o700); err != nil {
		return nil, fmt.Errorf("disk of %s: %w", NodeName(i), err)
	}
	if err := unix.Mount("tmpfs", data, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC,
		fmt.Sprintf("size=%d,mode=0700", bytes)); err != nil {
		return nil, fmt.Errorf("mount a disk for %s: %w", NodeName(i), err)
	}
	return func() error {
		return keepFiles(data, func() error { return unix.Unmount(data, unix.MNT_DETACH) })
	}, nil
}

// keepFiles unmounts a folder, and leaves a copy of its files in its place.
func keepFiles(folder string, unmount func() error) error {
	kept := folder + ".kept"
	err := os.CopyFS(kept, os.DirFS(folder))
	if err := unmount(); err != nil {
		return fmt.Errorf("unmount %s: %w", folder, err)
	}
	err = errors.Join(err, os.Remove(folder))
	if err == nil {
		err = os.Rename(kept, folder)
	}
	if err != nil {
		return fmt.Errorf("copy the files of %s: %w", folder, err)
	}
	return nil
}

// DiskFull fills a disk of MountDisk except for the given number of bytes. If no byte is left, the
// node must exit at its next write. Otherwise it must transfer its leadership and report that it is
// not ready. The fault is healed by freeing the space and starting the node.
func (s Cluster) DiskFull(i int, left uint64) Fault {
	return New(fmt.Sprintf("disk of %s full except for %d bytes", NodeName(i), left),
		func(context.Context) (func(context.Context) error, error) {
			data := s.Nodes.DataDir(i)
			if err := checkOwnTmpfs(data); err != nil {
				return nil, err
			}
			path := filepath.Join(data, ballast)
			heal := func(ctx context.Context) error {
				if err := os.Remove(path); err != nil {
					return err
				}
				return s.start(i)(ctx)
			}
			if err := fill(path, left); err != nil {
				_ = os.Remove(path)
				return nil, err
			}
			return heal, nil
		})
}

var errNoDisk = errors.New("is not on a separate disk in memory")

const tmpfsMagic = 0x01021994

// checkOwnTmpfs returns an error unless the folder is a tmpfs mount of its own. This check prevents
// filling a real disk.
func checkOwnTmpfs(folder string) error {
	var inside, outside unix.Stat_t
	var s unix.Statfs_t
	err := errors.Join(
		unix.Statfs(folder, &s),
		unix.Stat(folder, &inside),
		unix.Stat(filepath.Dir(folder), &outside),
	)
	if err != nil {
		return fmt.Errorf("disk of %s: %w", folder, err)
	}
	if s.Type != tmpfsMagic || inside.Dev == outside.Dev {
		return fmt.Errorf("%s %w", folder, errNoDisk)
	}
	return nil
}

// fill writes a file until only the given number of bytes is free.
func fill(path string, left uint64) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	var s unix.Statfs_t
	if err := unix.Fstatfs(int(f.Fd()), &s); err != nil {
		return fmt.Errorf("fill the disk: %w", err)
	}
	bytesToWrite := int64(s.Bavail)*s.Bsize - int64(left) //nolint:gosec // a disk in memory
	if bytesToWrite <= 0 {
		return nil
	}
	if _, err := io.CopyN(f, zeroes{}, bytesToWrite); err != nil && !errors.Is(err, unix.ENOSPC) {
		return fmt.Errorf("fill the disk: %w", err)
	}
	return nil
}

type zeroes struct{}

func (zeroes) Read(b []byte) (int, error) { clear(b); return len(b), nil }
