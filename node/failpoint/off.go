//go:build !failpoints

package failpoint

import "time"

// Enabled reports whether this program was built with failpoints.
const Enabled = false

// Reach does nothing: this program was built without failpoints.
func Reach(Name) {}

// Write calls do: this program was built without failpoints.
func Write(do func() error) error { return do() }

// Synced does nothing: this program was built without failpoints.
func Synced(int) {}

// BeforeRaft does nothing: this program was built without failpoints.
func BeforeRaft() {}

// SetNode does nothing: this program was built without failpoints.
func SetNode(string) {}

// Now is time.Now: this program was built without failpoints.
func Now() time.Time { return time.Now() }

// Entry returns the entry unchanged: this program was built without failpoints.
func Entry(data []byte) []byte { return data }

// FrequentSnapshots is false: this program was built without failpoints.
func FrequentSnapshots() bool { return false }

// ClockFactor is 1: this program was built without failpoints.
func ClockFactor() int { return 1 }

// KeepWholeLog is false: this program was built without failpoints.
func KeepWholeLog() bool { return false }
