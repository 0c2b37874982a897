package stablestore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/keysteward/keysteward/node/raftlog"
)

// keyVote names the record with the term of a vote, in termBytes bytes, and then its candidate. One
// record saves two syncs, because raft-boltdb writes each in its own transaction.
//
// Version 0.5.0 and older read only the two separate values. They find these older than the copy,
// and rebuild the file from it.
const (
	keyVote   = "LastVote"
	termBytes = 8
)

// SetVote stores the values raftlog.KeyLastVoteTerm and raftlog.KeyLastVoteCand together.
func (s *Store) SetVote(term uint64, candidate []byte) error {
	both, ok := s.copy.(interface{ SetVote(uint64, []byte) error })
	if !ok {
		return fmt.Errorf("store a vote: the copy, a %T, needs a method SetVote: %w", s.copy, errors.ErrUnsupported)
	}
	if err := both.SetVote(term, candidate); err != nil {
		return err
	}
	return s.setRecord([]byte(keyVote), append(binary.BigEndian.AppendUint64(nil, term), candidate...))
}

// get returns a value. A part of the vote comes from the record keyVote, unless the separate values
// have a later term.
func get(path string, db *raftboltdb.BoltStore, name []byte) ([]byte, error) {
	if string(name) != raftlog.KeyLastVoteTerm && string(name) != raftlog.KeyLastVoteCand {
		return getRecord(path, db, name)
	}
	vote, err := getRecord(path, db, []byte(keyVote))
	if err != nil && !errors.Is(err, raftlog.ErrNotFound) {
		return nil, err
	}
	separateTerm, err := getRecord(path, db, []byte(raftlog.KeyLastVoteTerm))
	switch {
	case err != nil && !errors.Is(err, raftlog.ErrNotFound):
		return nil, err
	case len(vote) < termBytes || bytes.Compare(separateTerm, vote[:termBytes]) > 0:
		return getRecord(path, db, name)
	case string(name) == raftlog.KeyLastVoteTerm:
		return vote[:termBytes:termBytes], nil
	}
	return vote[termBytes:], nil
}
