//go:build !linux

package lease

import "time"

var processStart = time.Now()

// BootTime exists only so that the package compiles. Leases need Linux, and [BootID] fails on other
// systems.
func BootTime() time.Duration { return time.Since(processStart) }
