package cli

import "golang.org/x/sys/windows"

// lowerPriority makes this process yield to all others.
func lowerPriority() error {
	return windows.SetPriorityClass(windows.CurrentProcess(), windows.IDLE_PRIORITY_CLASS)
}
