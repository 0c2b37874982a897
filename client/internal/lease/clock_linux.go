package lease

import (
	"time"

	"golang.org/x/sys/unix"
)

// BootTime returns the time since the machine started, including suspension.
func BootTime() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		panic("CLOCK_BOOTTIME: " + err.Error()) // Every Linux version since 2.6.39 has this clock.
	}
	return time.Duration(t.Nano())
}
