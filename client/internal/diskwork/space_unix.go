//go:build unix

package diskwork

import "golang.org/x/sys/unix"

// FreeBytes returns the space that an unprivileged process can use in a folder.
func FreeBytes(folder string) (uint64, error) {
	var s unix.Statfs_t
	err := unix.Statfs(folder, &s)
	return s.Bavail * uint64(s.Bsize), err //nolint:gosec // not negative
}
