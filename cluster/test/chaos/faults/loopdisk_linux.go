package faults

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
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
	// These are EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH of linux/ext4.h.
	shutdownRequest = 0x8004587d
	withoutFlush    = 2
)

// cleanUp is a shell script that thaws and unmounts the folder $1 as soon as its input ends. It
// runs as a process of its own, because nodes cannot even be killed while they wait for a frozen
// disk. So the disk is also released if the test crashes or is killed.
const cleanUp = `read -r _; mountpoint -q "$1" || exit; fsfreeze --unfreeze "$1" 2>/dev/null; umount --lazy "$1"`

// LoopDisk is an ext4 file system on a loop device in memory. It holds the data, the log and the
// audit file of one node.
type LoopDisk struct {
	node, folder string
	// root stays open, so that a request to freeze or shut down can never reach another file
	// system.
	root *os.File
	// memory is the in-memory file behind the device. It has every write that reached the device.
	memory  *os.File
	unmount func() error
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

// MountLoopDisk mounts a disk for a node that was not started yet. Call unmount after the node has
// stopped; it leaves a copy of the files in the node's folder.
func (s Cluster) MountLoopDisk(ctx context.Context, i int, bytes int64) (_ *LoopDisk, unmount func() error, err error) {
	folder := filepath.Dir(s.Nodes.DataDir(i))
	d := &LoopDisk{node: NodeName(i), folder: folder}
	if err := d.create(ctx, bytes); err != nil {
		return nil, nil, fmt.Errorf("mount a loop device for %s: %w", d.node, err)
	}
	return d, func() error { return keepFiles(folder, d.close) }, nil
}

// create mounts a new file system.
func (d *LoopDisk) create(ctx context.Context, bytes int64) error {
	if err := os.MkdirAll(d.folder, 0o700); err != nil {
		return err
	}
	return d.mount(ctx, func(memory *os.File) error {
		if err := memory.Truncate(bytes); err != nil {
			return err
		}
		format := exec.CommandContext(ctx, "mkfs.ext4", "-q", "/dev/fd/3")
		format.ExtraFiles = []*os.File{memory}
		if out, err := format.CombinedOutput(); err != nil {
			return fmt.Errorf("mkfs.ext4: %w: %s", err, out)
		}
		return nil
	})
}

// CutPower discards all writes that have not reached the device, and mounts what is left. Kill the
// node first.
func (d *LoopDisk) CutPower(ctx context.Context) error {
	if err := unix.IoctlSetPointerInt(int(d.root.Fd()), shutdownRequest, withoutFlush); err != nil {
		return fmt.Errorf("shut down the disk of %s: %w", d.node, err)
	}
	// A copy is mounted, because any open file keeps the old file system on its device.
	return d.mount(ctx, func(memory *os.File) error {
		_, err := io.Copy(memory, io.NewSectionReader(d.memory, 0, math.MaxInt64))
		return errors.Join(err, d.close())
	})
}

// mount mounts the file system that fill writes into new memory.
func (d *LoopDisk) mount(ctx context.Context, fill func(memory *os.File) error) error {
	const name = "keysteward-chaos"
	descriptor, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC)
	if err != nil {
		return err
	}
	memory := os.NewFile(uintptr(descriptor), name)
	if err := fill(memory); err != nil {
		return errors.Join(err, memory.Close())
	}
	unmount, err := mountLoop(ctx, d.folder, memory)
	if err != nil {
		return errors.Join(err, memory.Close())
	}
	d.memory = memory
	d.unmount = unmount
	d.root, err = os.Open(d.folder)
	if err != nil {
		return errors.Join(err, unmount(), memory.Close())
	}
	return nil
}

func (d *LoopDisk) close() error { return errors.Join(d.root.Close(), d.unmount(), d.memory.Close()) }

// mountLoop mounts the file system in memory. The kernel detaches its device after the unmount.
func mountLoop(ctx context.Context, folder string, memory *os.File) (unmount func() error, err error) {
	device, err := attachLoop(memory)
	if err != nil {
		return nil, err
	}
	defer device.Close()
	//nolint:gosec // our own folder
	cleaner := exec.CommandContext(context.WithoutCancel(ctx), "sh", "-c", cleanUp, "sh", folder)
	// In its own process group, the cleaner does not receive the Ctrl-C that is meant for the test.
	cleaner.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, err := cleaner.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cleaner.Start(); err != nil {
		return nil, err
	}
	unmount = func() error { return errors.Join(input.Close(), cleaner.Wait()) }
	const mountFlags = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC | unix.MS_NOATIME
	if err := unix.Mount(device.Name(), folder, "ext4", mountFlags, ""); err != nil {
		_ = unmount() // This only ends the cleaner, because nothing is mounted.
		return nil, err
	}
	return unmount, nil
}

// attachLoop attaches memory to a free loop device, until that device is neither open nor mounted.
func attachLoop(memory *os.File) (*os.File, error) {
	control, err := os.OpenFile(loopControl, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()
	//nolint:gosec // a descriptor
	config := unix.LoopConfig{Fd: uint32(memory.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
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
