//go:build race

package rafttest

// parallelTests is lower under the race detector, where a cluster needs about five times the processor time.
const parallelTests = "3"
