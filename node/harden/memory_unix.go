//go:build unix && !linux

package harden

func hideMemory() error { return nil }

func excludeFromDumps([]byte) {}

// MaySwap reports false only if the system is known to have no swap space.
func MaySwap() bool { return true }
