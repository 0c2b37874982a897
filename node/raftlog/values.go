package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// Set implements raft.StableStore.
func (s *Store) Set(name, value []byte) error {
	return s.setValues(map[string][]byte{string(name): value})
}

// SetVote stores the values KeyLastVoteTerm and KeyLastVoteCand atomically, with one sync.
func (s *Store) SetVote(term uint64, candidate []byte) error {
	return s.setValues(map[string][]byte{
		KeyLastVoteTerm: binary.BigEndian.AppendUint64(nil, term),
		KeyLastVoteCand: candidate,
	})
}

func (s *Store) setValues(values map[string][]byte) error {
	return s.withWriteLock(func() error {
		batch := s.db.NewBatch()
		defer batch.Close()
		m := s.marker.mark
		for name, value := range values {
			if err := batch.Set(valueKey([]byte(name)), AddChecksum([]byte(name), value), nil); err != nil {
				return err
			}
			switch name {
			case KeyCurrentTerm:
				m.term = binary.BigEndian.Uint64(value)
			case KeyLastVoteTerm:
				m.voteTerm = binary.BigEndian.Uint64(value)
			}
		}
		if err := batch.Commit(pebble.Sync); err != nil {
			return err
		}
		return s.marker.raise(m)
	})
}

// SetUint64 implements raft.StableStore. Raft panics if storing the term fails.
func (s *Store) SetUint64(name []byte, v uint64) error {
	return s.Set(name, binary.BigEndian.AppendUint64(nil, v))
}

// Get implements raft.StableStore. The error is ErrNotFound for values that were never set.
func (s *Store) Get(name []byte) ([]byte, error) {
	b, release, err := s.db.Get(valueKey(name))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, fmt.Errorf("read log %s: %w", s.path, err)
	}
	value, err := VerifyChecksum(name, b)
	return append([]byte(nil), value...), errors.Join(err, release.Close())
}

// GetUint64 implements raft.StableStore.
func (s *Store) GetUint64(name []byte) (uint64, error) {
	b, err := s.Get(name)
	if err != nil {
		return 0, err
	}
	return Number(name, b)
}

// Values returns what the store holds besides log entries, such as the current term and the last
// vote, by name.
func (s *Store) Values() (map[string][]byte, error) {
	values := map[string][]byte{}
	for _, name := range ValueNames {
		value, err := s.Get([]byte(name))
		if errors.Is(err, ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		values[name] = value
	}
	return values, nil
}

// SetOwner stores the ID of the node that owns the log, so that a log from another node's data
// folder is detected.
func (s *Store) SetOwner(nodeID string) error {
	if had, err := s.Get([]byte(KeyNodeID)); err == nil && string(had) == nodeID {
		return nil
	}
	return s.Set([]byte(KeyNodeID), []byte(nodeID))
}
