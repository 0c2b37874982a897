package datadir

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/atomicfile"
)

// These are the names of a snapshot's files. Raft's checksum in meta.json covers only state.bin, so the checksum of
// meta.json is kept in a file of its own. That file can be missing after a crash.
const (
	snapshotsFolder = "snapshots"
	metaFile        = "meta.json"
	stateFile       = "state.bin"
	metaSumFile     = "meta.sha256"
)

// snapshotStore adds a checksum of meta.json to each snapshot.
type snapshotStore struct {
	raft.SnapshotStore

	folder string
	held   *heldFiles
}

// Create implements raft.SnapshotStore. It fails if the data folder was deleted, because the Raft library would otherwise
// create the folder again.
func (s snapshotStore) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	if err := s.held.check(); err != nil {
		return nil, err
	}
	sink, err := s.SnapshotStore.Create(v, index, term, c, at, t)
	if err != nil {
		return nil, err
	}
	return &summedSink{SnapshotSink: sink, folder: filepath.Join(s.folder, sink.ID())}, nil
}

type summedSink struct {
	raft.SnapshotSink

	folder string
	// ended is true once the sink was closed or canceled. Raft calls Close even after that, and Close must then do nothing.
	ended bool
}

// Cancel implements raft.SnapshotSink.
func (s *summedSink) Cancel() error {
	s.ended = true
	return s.SnapshotSink.Cancel()
}

// Close implements raft.SnapshotSink.
func (s *summedSink) Close() error {
	if s.ended {
		return nil
	}
	s.ended = true
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	meta, err := os.ReadFile(filepath.Join(s.folder, metaFile))
	if err == nil {
		err = atomicfile.Write(filepath.Join(s.folder, metaSumFile), []byte(sumText(meta)+"\n"))
	}
	if err != nil {
		return fmt.Errorf("checksum of the snapshot: %w", err)
	}
	return nil
}

func sumText(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}
