//go:build failpoints

package failpoint

import (
	"os"
	"slices"
	"sync/atomic"
	"time"
)

// Enabled reports whether this program was built with failpoints.
const Enabled = true

// Reach marks a point in the code. If a test has armed the point, Reach blocks until the test
// releases it.
func Reach(n Name) {
	if folder := os.Getenv(Variable); folder != "" {
		Folder(folder).reach(n)
	}
}

// Write runs the callback do, which writes to this node's log. If a test has configured a fault,
// the write fails or is delayed.
func Write(do func() error) error {
	folder := os.Getenv(Variable)
	node := thisNode.Load()
	if folder != "" && node != nil {
		defer Synced(1)
		return Folder(folder).write(*node, do)
	}
	return do()
}

// Synced is called after a write that needed this many syncs. It waits for the delay from
// [Folder.SlowSyncs].
func Synced(count int) {
	folder := os.Getenv(Variable)
	node := thisNode.Load()
	if folder != "" && node != nil {
		time.Sleep(time.Duration(count) * readDuration(Folder(folder).syncsFile(*node)))
	}
}

// BeforeRaft is called before a request is passed to Raft. It blocks while [Folder.HoldRequests] is
// in effect.
func BeforeRaft() {
	folder := os.Getenv(Variable)
	node := thisNode.Load()
	if folder != "" && node != nil {
		Folder(folder).awaitRelease(*node)
	}
}

var thisNode atomic.Pointer[string]

// SetNode sets the name of the node that this process runs.
func SetNode(node string) { thisNode.Store(&node) }

// Now returns the wall clock time, shifted by the offset from [Folder.SetClock]. Use it for times
// that are stored, or that are compared with stored times. Use time.Now to measure durations.
func Now() time.Time {
	now := time.Now()
	folder := os.Getenv(Variable)
	node := thisNode.Load()
	if folder == "" || node == nil {
		return now
	}
	return now.Add(Folder(folder).offset(*node))
}

// unknownField is a protobuf field that no message defines. Appending it to an entry changes the
// hash that the members compare, but not the meaning of the entry.
var unknownField = []byte{0xc0, 0x3e, 1}

// Entry returns the log entry that this node should apply. After [Folder.SetDiverging], that is a
// modified copy of data.
func Entry(data []byte) []byte {
	folder := os.Getenv(Variable)
	node := thisNode.Load()
	if folder == "" || node == nil {
		return data
	}
	if _, err := os.Lstat(Folder(folder).divergingFile(*node)); err != nil {
		return data
	}
	return slices.Concat(data, unknownField)
}

// ClockFactor returns the factor by which this node multiplies its Raft timeouts; see
// [Folder.SlowClock].
func ClockFactor() int {
	folder := os.Getenv(Variable)
	node := thisNode.Load()
	if folder == "" || node == nil {
		return 1
	}
	return Folder(folder).clockFactor(*node)
}

// FrequentSnapshots reports whether to create snapshots every few seconds.
func FrequentSnapshots() bool {
	folder := os.Getenv(Variable)
	return folder != "" && exists(Folder(folder).snapshotOftenFile())
}

// KeepWholeLog reports whether to keep the log from its first entry.
func KeepWholeLog() bool {
	folder := os.Getenv(Variable)
	return folder != "" && exists(Folder(folder).keepLogFile())
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
