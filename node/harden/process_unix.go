//go:build unix

package harden

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// Process disables core dumps, hides the process's memory from other processes of the same user,
// and makes new files private to their owner. It must be called before any secret is read. The
// caller can continue after an error.
func Process() error {
	unix.Umask(0o077)
	var failures []error
	if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}); err != nil {
		failures = append(failures, fmt.Errorf("cannot disable core dumps: %w", err))
	}
	return errors.Join(append(failures, hideMemory())...)
}

// mapLocked allocates locked memory. If it returns an error, the memory is still usable, but not
// locked.
func mapLocked(size int) ([]byte, error) {
	pages, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return make([]byte, size), err
	}
	excludeFromDumps(pages)
	return pages, unix.Mlock(pages)
}

// unmap releases and unlocks memory from mapLocked. It does nothing if that memory came from Go's
// heap.
func unmap(pages []byte) { _ = unix.Munmap(pages) }
