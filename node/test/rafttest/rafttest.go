// Package rafttest runs real Raft nodes inside a test's process, in virtual time and on a network
// in memory.
package rafttest

import (
	"testing"
	"time"

	"github.com/keysteward/keysteward/node/test/timetest"
)

// These timeouts are for all nodes in tests. In real time, shorter ones would let a busy machine
// cause elections.
const (
	HeartbeatTimeout = time.Second
	ElectionTimeout  = HeartbeatTimeout
	LeaseTimeout     = HeartbeatTimeout
)

// Patience is how long a test waits for a condition before it fails.
const Patience = time.Minute

// Run runs a test in virtual time, which advances only while all of the test's goroutines wait. So
// neither a busy processor nor a slow disk causes a timeout. The nodes must use [Link], because a
// goroutine that waits for a real socket stops the time. A goroutine that waits for a mutex, or
// that never waits, also stops the time.
func Run(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	timetest.Run(t, func(t *testing.T) {
		// Some goroutines of Raft wait for a timer before they notice a shutdown. A goroutine that
		// still runs after this wait fails the test.
		t.Cleanup(func() { <-time.After(Patience) })
		test(t)
	})
}
