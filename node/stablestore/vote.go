package stablestore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/keysteward/keysteward/node/raftlog"
)

// keyVote names the record that holds a whole vote: its term, in termBytes bytes, followed by its
// candidate. A single record saves two syncs, because raft-boltdb writes each record in its own
// transaction.
//
// Version 0.5.0 and older read only the two separate values. Such a version finds that those values
// are older than the copy in the log store, and rebuilds the file from that copy.
const (
	keyVote   = "LastVote"
	termBytes = 8
)

// SetVote stores the values raftlog.KeyLastVoteTerm and raftlog.KeyLastVoteCand together.
func (s *Store) SetVote(term uint64, candidate []byte) error {
	voteStore, ok := s.copy.(interface{ SetVote(uint64, []byte) error })
	if !ok {
		return fmt.Errorf(
			"store a vote: the secondary store (%T) has no SetVote method: %w",
			s.copy,
			errors.ErrUnsupported,
		)
	}
	if err := voteStore.SetVote(term, candidate); err != nil {
		return err
	}
	return s.setRecord([]byte(keyVote), append(binary.BigEndian.AppendUint64(nil, term), candidate...))
}

// get returns the value with this name. The vote's term and candidate are taken from the record
// keyVote, unless the separately stored values have a later term.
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
