package seal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/google/go-tpm/tpm2/transport"
	"golang.org/x/sys/unix"
)

// tpmPoll is the time in milliseconds between two checks of the context.
const tpmPoll = 50

// openDevice opens a device of the kernel's TPM driver. It uses non-blocking mode and poll(2), so
// that the wait for a response can end with the context.
func openDevice(ctx context.Context, path string) (transport.TPMCloser, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.Mode()&os.ModeCharDevice == 0 {
		return nil, fmt.Errorf("%s is not a device", path)
	}
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return &tpmDevice{ctx: ctx, fd: fd}, nil
}

type tpmDevice struct {
	ctx context.Context
	fd  int
}

// Close implements io.Closer. The kernel's resource manager unloads remaining keys.
func (d *tpmDevice) Close() error {
	return unix.Close(d.fd)
}

// Send implements transport.TPM.
func (d *tpmDevice) Send(command []byte) ([]byte, error) {
	return retryTPM(d.ctx, func() ([]byte, error) {
		n, err := unix.Write(d.fd, command)
		if err == nil && n != len(command) {
			err = io.ErrShortWrite
		}
		if err != nil {
			return nil, fmt.Errorf("send %d of %d bytes: %w", n, len(command), err)
		}
		if err := d.wait(); err != nil {
			return nil, err
		}
		// The driver returns the whole response in one read.
		answer := make([]byte, tpmMaxAnswerBytes)
		n, err = unix.Read(d.fd, answer)
		if err != nil {
			return nil, fmt.Errorf("read: %w", err)
		}
		return answer[:n], nil
	})
}

func (d *tpmDevice) wait() error {
	fds := []unix.PollFd{{Fd: int32(d.fd), Events: unix.POLLIN}} //nolint:gosec // file descriptors are small
	for {
		if err := d.ctx.Err(); err != nil {
			return fmt.Errorf("wait for the TPM's response: %w", err)
		}
		n, err := unix.Poll(fds, tpmPoll)
		switch {
		case n > 0:
			return nil
		case err != nil && !errors.Is(err, unix.EINTR):
			return fmt.Errorf("wait for the TPM's response: %w", err)
		}
	}
}
