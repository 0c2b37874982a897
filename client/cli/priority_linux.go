package cli

import (
	"errors"
	"os"
	"strconv"
	"syscall"
)

// lowerPriority makes this process yield to all others. On Linux each thread has a priority of its
// own, and inherits it from the thread that creates it. So they are listed until none is new.
func lowerPriority() error {
	const lowest = 19
	lowered := make(map[int]bool)
	for before := -1; before != len(lowered); {
		before = len(lowered)
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return err
		}
		for _, thread := range threads {
			id, err := strconv.Atoi(thread.Name())
			if err == nil {
				err = syscall.Setpriority(syscall.PRIO_PROCESS, id, lowest)
			}
			if err != nil && !errors.Is(err, syscall.ESRCH) {
				return err
			}
			lowered[id] = true
		}
	}
	return nil
}
