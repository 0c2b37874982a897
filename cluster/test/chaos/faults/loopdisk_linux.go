package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	loopControl = "/dev/loop-control"
	// These are the requests FIFREEZE and FITHAW of linux/fs.h, which fsfreeze sends.
	freezeRequest = 0xc0045877
	thawRequest   = 0xc0045878
)

// cleanUp thaws and unmounts the folder $1 as soon as its input ends. It runs as a process of its own, because nodes cannot
// even be killed while they wait for a frozen disk. So the disk is also released if the test crashes or is killed.
const cleanUp = `read -r _; mountpoint -q "$1" || exit; fsfreeze --unfreeze "$1" 2>/dev/null; umount --lazy "$1"`

// LoopDisk is an ext4 file system on a loop device in memory. It holds the data, the log and the audit file of one node.
type LoopDisk struct {
	node string
	// root stays open, so that a request to freeze can never reach another file system.
	root *os.File
}

// CheckLoopDisks returns the reason why this process cannot mount a [LoopDisk], or nil.
func CheckLoopDisks() error {
	control, err := os.OpenFile(loopControl, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("loop devices: %w", err)
	}
	defer control.Close()
	for _, program := range []string{"mkfs.ext4", "fsfreeze", "mountpoint", "umount"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("loop devices: %w", err)
		}
	}
	return nil
}

// MountLoopDisk mounts a disk for a node that was not started yet. Unmount it after the node has stopped; this copies its files
// to the folder.
func (s Cluster) MountLoopDisk(ctx context.Context, i int, bytes int64) (_ *LoopDisk, unmount func() error, err error) {
	folder := filepath.Dir(s.Nodes.DataDir(i))
	release, err := mountLoop(ctx, folder, bytes)
	if err != nil {
		return nil, nil, fmt.Errorf("mount a loop device for %s: %w", NodeName(i), err)
	}
	root, err := os.Open(folder)
	if err != nil {
		return nil, nil, errors.Join(err, release())
	}
	return &LoopDisk{node: NodeName(i), root: root}, func() error {
		return keepFiles(folder, func() error { return errors.Join(root.Close(), release()) })
	}, nil
}

// mountLoop mounts a new file system. The kernel detaches its device and frees its memory after the unmount.
func mountLoop(ctx context.Context, folder string, bytes int64) (unmount func() error, err error) {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return nil, err
	}
	device, err := attachLoop(bytes)
	if err != nil {
		return nil, err
	}
	defer device.Close()
	//nolint:gosec // the device that was just attached
	if out, err := exec.CommandContext(ctx, "mkfs.ext4", "-q", device.Name()).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("mkfs.ext4: %w: %s", err, out)
	}
	cleaner := exec.CommandContext(context.WithoutCancel(ctx), "sh", "-c", cleanUp, "sh", folder) //nolint:gosec // our own folder
	// In its own process group, it does not receive the Ctrl-C that is meant for the test.
	cleaner.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, err := cleaner.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cleaner.Start(); err != nil {
		return nil, err
	}
	unmount = func() error { return errors.Join(input.Close(), cleaner.Wait()) }
	if err := unix.Mount(device.Name(), folder, "ext4", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC|unix.MS_NOATIME, ""); err != nil {
		_ = unmount() // This only ends the cleaner, because nothing is mounted.
		return nil, err
	}
	return unmount, nil
}

// attachLoop attaches memory to a free loop device, until that device is neither open nor mounted.
func attachLoop(bytes int64) (*os.File, error) {
	memory, err := unix.MemfdCreate("keysteward-chaos", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	defer unix.Close(memory)
	if err := unix.Ftruncate(memory, bytes); err != nil {
		return nil, err
	}
	control, err := os.OpenFile(loopControl, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()
	config := unix.LoopConfig{Fd: uint32(memory), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}} //nolint:gosec // a descriptor
	for {
		number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, err
		}
		device, err := os.OpenFile(fmt.Sprintf("/dev/loop%d", number), os.O_RDWR, 0)
		if err != nil {
			return nil, err
		}
		err = unix.IoctlLoopConfigure(int(device.Fd()), &config)
		if err == nil {
			return device, nil
		}
		_ = device.Close()
		if !errors.Is(err, unix.EBUSY) { // EBUSY means that another process took the device first.
			return nil, err
		}
	}
}

func (d *LoopDisk) freeze() error { return unix.IoctlSetInt(int(d.root.Fd()), freezeRequest, 0) }

func (d *LoopDisk) thaw() error { return unix.IoctlSetInt(int(d.root.Fd()), thawRequest, 0) }
