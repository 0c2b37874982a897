package consensus

import (
	"errors"
	"runtime"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/raftlog"
)

// stableStore keeps Raft's term and votes. Raft panics if storing a term returns an error, and the panic would interrupt the
// node's shutdown. So a failed write ends the calling goroutine instead. That goroutine is Raft's main loop, which must not
// continue without the stored term.
type stableStore struct {
	raft.StableStore

	log   *backgroundLog
	waits *diskWaits
}

// Set implements raft.StableStore.
func (s stableStore) Set(name, value []byte) error {
	return s.waits.timed(func() error { return s.StableStore.Set(name, value) })
}

// SetUint64 implements raft.StableStore. If the write fails, it ends the calling goroutine (see [stableStore]).
//
// An unchanged value is not written. This protects the goroutine that calls New: Raft stores the unchanged term from that
// goroutine at startup, and a failed write must not end it.
func (s stableStore) SetUint64(name []byte, v uint64) error {
	had, err := s.GetUint64(name)
	if had == v && (err == nil || errors.Is(err, raftlog.ErrNotFound)) {
		return nil
	}
	err = s.log.awaitAll()
	if err == nil {
		err = s.waits.timed(func() error { return s.StableStore.SetUint64(name, v) })
	}
	if err != nil {
		runtime.Goexit() // The failed store has already reported the error.
	}
	return nil
}
