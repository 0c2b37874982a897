package consensus

import (
	"errors"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/raftlog"
)

// VoteStore keeps the term and the vote on disk.
type VoteStore interface {
	raft.StableStore
	// SetVote stores the term and the candidate of a vote in one write.
	SetVote(term uint64, candidate []byte) error
}

// stableSyncs is the number of syncs in one write to a [VoteStore]: one by Pebble, and two by bolt.
const stableSyncs = 3

// stableStore keeps Raft's term and votes. Raft panics if storing a term returns an error, and the
// panic would interrupt the node's shutdown. So a failed write ends the calling goroutine instead.
// That goroutine is Raft's main loop, which must not continue without the stored term.
type stableStore struct {
	VoteStore

	log   *backgroundLog
	waits *diskWaits
	// newTerm is the last term that Raft has begun to store.
	newTerm atomic.Uint64
	// writing is true during a write, which means that this node is taking part in an election.
	writing atomic.Bool
	wroteAt atomic.Pointer[time.Time]
	// voteTerm keeps a vote's term in memory until Raft sets the vote's candidate, so that both are
	// stored in one write. This is safe: Raft sets the two values in a row, and counts or grants
	// the vote only after it has set both.
	voteTerm uint64
}

// Set implements raft.StableStore.
func (s *stableStore) Set(name, value []byte) error {
	if string(name) == raftlog.KeyLastVoteCand {
		s.write(func() error { return s.SetVote(s.voteTerm, value) })
	} else {
		s.write(func() error { return s.VoteStore.Set(name, value) })
	}
	return nil
}

// SetUint64 implements raft.StableStore.
//
// An unchanged value is not written. This protects the goroutine that calls New: Raft stores the
// unchanged term from that goroutine at startup, and a failed write must not end it.
func (s *stableStore) SetUint64(name []byte, v uint64) error {
	switch string(name) {
	case raftlog.KeyLastVoteTerm:
		s.voteTerm = v
		return nil
	case raftlog.KeyCurrentTerm:
		s.newTerm.Store(v)
	}
	had, err := s.GetUint64(name)
	if had == v && (err == nil || errors.Is(err, raftlog.ErrNotFound)) {
		return nil
	}
	s.write(func() error { return s.VoteStore.SetUint64(name, v) })
	return nil
}

// write ends the calling goroutine if the write fails.
func (s *stableStore) write(operation func() error) {
	s.writing.Store(true)
	defer s.writing.Store(false)
	defer func() { s.wroteAt.Store(new(time.Now())) }()
	if s.log.awaitAll() != nil || s.waits.timed(stableSyncs, operation) != nil {
		runtime.Goexit() // The failed store has already reported the error.
	}
}

// newestTerm is ahead of CurrentTerm while a new term is being stored.
func (r *Raft) newestTerm() uint64 { return r.stable.newTerm.Load() }

// wroteWithin reports whether this node is storing a term or a vote, or has stored one within d.
// The election may then be about to succeed.
func (s *stableStore) wroteWithin(d time.Duration) bool {
	if s.writing.Load() {
		return true
	}
	at := s.wroteAt.Load()
	return at != nil && time.Since(*at) < d
}
