package harden

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// hideMemory blocks debuggers, /proc/PID/mem, and core dumps that are piped to a program,
// which ignore the size limit. It also raises the limit of locked memory to its maximum.
func hideMemory() error {
	if limit := new(unix.Rlimit); unix.Getrlimit(unix.RLIMIT_MEMLOCK, limit) == nil && limit.Cur < limit.Max {
		limit.Cur = limit.Max
		_ = unix.Setrlimit(unix.RLIMIT_MEMLOCK, limit) // Unlocked reports if it is too low
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("cannot hide memory from other processes of this user: %w", err)
	}
	return nil
}

func excludeFromDumps(pages []byte) { _ = unix.Madvise(pages, unix.MADV_DONTDUMP) }

// MaySwap reports false only if the system is known to have no swap space.
func MaySwap() bool {
	var info unix.Sysinfo_t
	return unix.Sysinfo(&info) != nil || info.Totalswap > 0
}
