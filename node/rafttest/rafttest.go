// Package rafttest provides shared settings for tests that run real Raft nodes inside the test process.
package rafttest

import (
	"flag"
	"time"
)

// These timeouts are long enough that a busy machine causes no election. A test that must not see
// any election sets longer ones and elects its leader itself. No test sets shorter ones.
const (
	HeartbeatTimeout = time.Second
	ElectionTimeout  = HeartbeatTimeout
	LeaseTimeout     = HeartbeatTimeout
)

// Patience is how long a test waits for a condition before it fails.
const Patience = time.Minute

// RunManyAtOnce sets the default of -parallel to parallelTests. Go's default is the number of processors. That number is too
// low for tests that spend most of their time waiting for elections. Call it in TestMain.
func RunManyAtOnce() {
	err := flag.Set("test.parallel", parallelTests)
	if err != nil {
		panic(err)
	}
}
