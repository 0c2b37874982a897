//go:build unix

package credential

import (
	"os"
	"syscall"
)

// safeOpenFlags keeps open from following a symbolic link or blocking on a named pipe.
const safeOpenFlags = syscall.O_NOFOLLOW | syscall.O_NONBLOCK

func isOwnedByUser(info os.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == os.Geteuid()
}

func isPrivate(info os.FileInfo) bool { return info.Mode().Perm()&0o077 == 0 }
