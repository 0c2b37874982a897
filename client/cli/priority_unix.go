//go:build unix && !linux

package cli

import "syscall"

// lowerPriority makes this process yield to all others.
func lowerPriority() error {
	const lowest = 20
	return syscall.Setpriority(syscall.PRIO_PROCESS, 0, lowest)
}
