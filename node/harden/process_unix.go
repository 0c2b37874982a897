//go:build unix

package harden

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// Process must be called before any secret is read. It disables core dumps, hides the
// process's memory from others of the same user, and makes new files private to the owner.
// An error is no reason to stop.
func Process() error {
	unix.Umask(0o077)
	var failures []error
	if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}); err != nil {
		failures = append(failures, fmt.Errorf("cannot disable core dumps: %w", err))
	}
	return errors.Join(append(failures, hideMemory())...)
}

// mapLocked returns usable memory also with an error.
func mapLocked(size int) ([]byte, error) {
	pages, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return make([]byte, size), err
	}
	excludeFromDumps(pages)
	return pages, unix.Mlock(pages)
}

// unmap also unlocks. It leaves memory of Go's heap alone.
func unmap(pages []byte) { _ = unix.Munmap(pages) }
