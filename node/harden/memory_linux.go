package harden

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// hideMemory blocks debuggers and reads of /proc/PID/mem. It also blocks core dumps that are piped
// to a program, because the size limit for core files does not stop those. Finally, it raises the
// limit of locked memory as far as allowed.
func hideMemory() error {
	if limit := new(unix.Rlimit); unix.Getrlimit(unix.RLIMIT_MEMLOCK, limit) == nil && limit.Cur < limit.Max {
		limit.Cur = limit.Max
		// If the limit stays too low, Unlocked reports that.
		_ = unix.Setrlimit(unix.RLIMIT_MEMLOCK, limit)
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("cannot hide memory from other processes of this user: %w", err)
	}
	return nil
}

func excludeFromDumps(pages []byte) { _ = unix.Madvise(pages, unix.MADV_DONTDUMP) }

// MaySwap reports whether the system has swap space. If that cannot be determined, it returns true.
func MaySwap() bool {
	var info unix.Sysinfo_t
	return unix.Sysinfo(&info) != nil || info.Totalswap > 0
}
