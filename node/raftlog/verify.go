package raftlog

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// Expected describes the node whose log is verified. [Verify] checks that the log is consistent
// with these values.
type Expected struct {
	NodeID string
	// SnapshotIndex and SnapshotTerm identify the newest snapshot. Both are 0 if there is none.
	SnapshotIndex, SnapshotTerm uint64
	// Covered is called for each damaged log entry that is no longer needed, because the snapshot
	// includes it. If Covered is nil, such an entry is an error.
	Covered func(index uint64, err error)
}

// Found summarizes the content of a log.
type Found struct {
	Entries int
	// Last is the index of the newest entry, or 0 if the log is empty.
	Last     uint64
	LastTerm uint64
	// Term is the node's current term.
	Term uint64
	// VoteTerm is the term of the last vote, or 0 if the node has never voted.
	VoteTerm uint64
}

// Verify reads the whole log in a data folder and changes nothing. The error wraps
// ErrDamaged if the log differs from what was written.
func Verify(dataDir string, want Expected, log *slog.Logger) (Found, error) {
	path := filepath.Join(dataDir, Folder)
	k := &verifier{want: want}
	var err error
	k.mark, err = readMark(path)
	if err == nil {
		err = walkStore(path, log, k.entry, k.value)
	}
	if err == nil {
		err = k.check()
	}
	if err != nil {
		return Found{}, fmt.Errorf("log %s: %w", path, err)
	}
	return k.found, nil
}

// Read passes each log entry of a stopped node to the callback, in order. The callback may keep the
// entries.
func Read(dataDir string, log *slog.Logger, entry func(*raft.Log) error) error {
	return walkStore(filepath.Join(dataDir, Folder), log, func(key, value []byte) error {
		l := &raft.Log{}
		if err := readEntry(key, value, l); err != nil {
			return err
		}
		return entry(l)
	}, func([]byte, []byte) error { return nil })
}

// walkStore reads the store in a folder. It passes each log entry to the first callback, and each
// named value (such as the current term) to the second. Neither callback may keep its arguments.
func walkStore(path string, log *slog.Logger, entry, value func(key, value []byte) error) error {
	var failed firstError
	db, err := openStore(path, true, log, failed.fail)
	if err != nil {
		return err
	}
	err = catchPanic(func() error {
		it, err := db.NewIter(nil)
		if err != nil {
			return err
		}
		for it.First(); it.Valid() && err == nil; it.Next() {
			switch key := it.Key(); key[0] {
			case kindEntry:
				err = entry(key, it.Value())
			case kindValue:
				err = value(key[1:], it.Value())
			default:
				err = fmt.Errorf("%w: unknown key %x", ErrDamaged, key)
			}
		}
		return errors.Join(err, it.Error(), it.Close())
	})
	closed := catchPanic(db.Close)
	return AsDamaged(errors.Join(err, failed.failure(), closed))
}

// verifier collects facts about a log while it is read, so that check can compare them.
type verifier struct {
	want  Expected
	found Found
	mark  mark

	// contiguousFrom is the index of the first entry after the last gap in the log, or of the very
	// first entry if there is no gap.
	contiguousFrom uint64
	// markTerm is the term that the log has at index mark.last, the high-water mark from the MARK
	// file. It is 0 if the log has no such entry.
	markTerm uint64
	voted    bool
	owner    string
}

func (k *verifier) entry(key, value []byte) error {
	var l raft.Log
	err := checkEntry(key, value, &l)
	if err != nil {
		index, keyErr := indexOf(key)
		if keyErr != nil || k.want.Covered == nil || index > k.want.SnapshotIndex {
			return err
		}
		k.want.Covered(index, err)
		return nil
	}
	f := &k.found
	if f.Entries == 0 || l.Index != f.Last+1 {
		k.contiguousFrom = l.Index
	} else if l.Term < f.LastTerm {
		return fmt.Errorf("%w: log entry %d has term %d, but the previous entry has term %d",
			ErrDamaged, l.Index, l.Term, f.LastTerm)
	}
	if l.Index == k.mark.last {
		k.markTerm = l.Term
	}
	f.Entries++
	f.Last = l.Index
	f.LastTerm = l.Term
	return nil
}

func indexOf(key []byte) (uint64, error) {
	if len(key) != 1+indexBytes {
		return 0, ErrDamaged
	}
	return Number(key, key[1:])
}

func (k *verifier) value(name, b []byte) error {
	v, err := VerifyChecksum(name, b)
	if err != nil {
		return err
	}
	switch string(name) {
	case KeyCurrentTerm:
		k.found.Term, err = Number(name, v)
	case KeyLastVoteTerm:
		k.found.VoteTerm, err = Number(name, v)
	case KeyLastVoteCand:
		k.voted = len(v) > 0
	case KeyNodeID:
		k.owner = string(v)
	default:
		err = fmt.Errorf("%w: unknown value %q", ErrDamaged, name)
	}
	return err
}

// check compares the parts of the log with each other and with what is expected.
func (k *verifier) check() error {
	f := k.found
	want := k.want
	minTerm := max(f.LastTerm, want.SnapshotTerm, k.mark.term)
	markedEntryDiffers := k.markTerm != 0 && k.markTerm != k.mark.lastTerm
	lost := k.mark.last > f.Last || markedEntryDiffers
	if want.Covered != nil && k.mark.last <= want.SnapshotIndex {
		lost = false
	}
	switch {
	case k.owner != "" && k.owner != want.NodeID:
		return fmt.Errorf("%w: it belongs to node %s, this node is %s", ErrDamaged, k.owner, want.NodeID)
	case f.Last > want.SnapshotIndex && k.contiguousFrom > want.SnapshotIndex+1:
		return fmt.Errorf("%w: entries %d to %d are missing", ErrDamaged, want.SnapshotIndex+1, k.contiguousFrom-1)
	case lost:
		return fmt.Errorf("%w: the log ends with entry %d of term %d, but entry %d of term %d was written earlier",
			ErrDamaged, f.Last, f.LastTerm, k.mark.last, k.mark.lastTerm)
	case f.Term < minTerm:
		return fmt.Errorf(
			"%w: the stored term is %d, but the node had reached term %d: votes are lost", ErrDamaged, f.Term, minTerm)
	case k.found.VoteTerm > f.Term, k.voted && k.found.VoteTerm == 0, k.found.VoteTerm < k.mark.voteTerm:
		return fmt.Errorf(
			"%w: the stored vote is from term %d and the stored term is %d, but the last vote was in term %d",
			ErrDamaged, k.found.VoteTerm, f.Term, k.mark.voteTerm)
	}
	return nil
}
