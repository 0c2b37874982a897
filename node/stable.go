package node

import (
	"errors"
	"runtime"

	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/stablestore"
)

// stableStore keeps Raft's term and votes. Raft panics if it cannot store a term, which
// would interrupt the node's shutdown. Instead, the calling goroutine ends: it is Raft's
// main loop, which must not continue.
type stableStore struct {
	*stablestore.Store

	log *backgroundLog
}

// SetUint64 implements raft.StableStore. It does not write an unchanged value: Raft does
// that when it starts, in the caller's goroutine, which must not end.
func (s stableStore) SetUint64(name []byte, v uint64) error {
	had, err := s.GetUint64(name)
	if had == v && (err == nil || errors.Is(err, raftlog.ErrNotFound)) {
		return nil
	}
	if s.log.awaitAll() != nil || s.Store.SetUint64(name, v) != nil {
		runtime.Goexit() // the store has reported the error
	}
	return nil
}
