package faults

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/stablestore"
)

// Damage is a way to corrupt the files of a stopped node.
type Damage string

// These are the kinds of damage. The node must detect each of them when it starts.
const (
	LogCut          Damage = "log cut"
	LogGarbage      Damage = "log entry garbage"
	LogEntryFlipped Damage = "bit of a log entry flipped"
	LogMarkGone     Damage = "mark of the log missing"
	LogGone         Damage = "log missing"
	TermGone        Damage = "term and vote missing"
	StableGone      Damage = "stable.db missing"
	StableCut       Damage = "stable.db cut"
	SnapshotFlipped Damage = "bit of a snapshot flipped"
	SnapshotCut     Damage = "snapshot cut"
	SnapshotMeta    Damage = "snapshot's meta.json cut"
	IDGone          Damage = "node-id missing"
)

// Damages returns all kinds of damage.
func Damages() []Damage {
	return []Damage{
		LogCut, LogGarbage, LogEntryFlipped, LogMarkGone, LogGone, TermGone, StableGone, StableCut,
		SnapshotFlipped, SnapshotCut, SnapshotMeta, IDGone,
	}
}

// OfSnapshot reports whether the damage affects a snapshot, so that the node must have one.
func (d Damage) OfSnapshot() bool { return strings.Contains(string(d), "snapshot") }

var (
	// ErrNothingToDamage means that the node has no such file yet. It was restarted without damage.
	ErrNothingToDamage = errors.New("no file to damage")
	// ErrNotNoticed means that a node should have refused to start, but did not.
	ErrNotNoticed = errors.New("the node started with damaged data")
)

const (
	// refuseTime is how soon a node with damaged data must exit.
	refuseTime = 30 * time.Second
	snapshots  = "snapshots"
)

// Damage kills a node, damages its files at random positions and restarts it. The node must exit,
// or the error wraps ErrNotNoticed. The fault is healed by a restart with an empty disk: the node
// joins with a new ID.
func (s Cluster) Damage(i int, d Damage, r *rand.Rand) Fault {
	return New("damage of "+NodeName(i)+": "+string(d), func(ctx context.Context) (func(context.Context) error, error) {
		if err := s.kill(ctx, i); err != nil {
			return nil, err
		}
		if err := d.inflict(s.Nodes.DataDir(i), r); err != nil {
			return nil, errors.Join(err, s.start(i)(ctx))
		}
		if err := s.start(i)(ctx); err != nil {
			return nil, err
		}
		if err := s.awaitEnd(ctx, i, refuseTime); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrNotNoticed, err)
		}
		return func(ctx context.Context) error {
			if err := s.EmptyDisk(i); err != nil {
				return err
			}
			return s.start(i)(ctx)
		}, nil
	})
}

// Replace kills a node and empties its disk. The fault is healed by a restart: the node joins with
// a new ID.
func (s Cluster) Replace(i int) Fault {
	return New("replace "+NodeName(i), func(ctx context.Context) (func(context.Context) error, error) {
		if err := s.kill(ctx, i); err != nil {
			return nil, err
		}
		return s.start(i), s.EmptyDisk(i)
	})
}

// EmptyDisk deletes all data of a stopped node.
func (s Cluster) EmptyDisk(i int) error {
	data := s.Nodes.DataDir(i)
	entries, err := os.ReadDir(data)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(data, e.Name())))
	}
	if err != nil {
		return fmt.Errorf("empty the disk of %s: %w", NodeName(i), err)
	}
	return nil
}

func (d Damage) inflict(data string, r *rand.Rand) error {
	log := filepath.Join(data, raftlog.Folder)
	switch d {
	case LogCut, LogGarbage, LogEntryFlipped:
		entry, err := drawEntry(data, r)
		if err != nil {
			return err
		}
		return d.damageEntry(log, entry, r)
	case LogMarkGone:
		return os.Remove(filepath.Join(log, "MARK"))
	case TermGone:
		return changeOccurrences(log, []byte(raftlog.KeyCurrentTerm), func(b []byte, at int) []byte {
			b[at] ^= 1
			return b
		})
	case StableGone:
		return os.Remove(filepath.Join(data, stablestore.File))
	case StableCut:
		return os.Truncate(filepath.Join(data, stablestore.File), r.Int64N(int64(2*os.Getpagesize())))
	case LogGone:
		return os.RemoveAll(log)
	case IDGone:
		return os.Remove(filepath.Join(data, "node-id"))
	case SnapshotFlipped, SnapshotCut, SnapshotMeta:
		return d.inflictSnapshot(filepath.Join(data, snapshots), r)
	}
	return fmt.Errorf("%w: %s", ErrNothingToDamage, d)
}

// damageEntry damages every copy of a log entry, since the store does not read all of them.
func (d Damage) damageEntry(log string, entry []byte, r *rand.Rand) error {
	bit := byte(1) << r.IntN(8)
	in := r.IntN(len(entry))
	garbage := make([]byte, len(entry))
	for i := range garbage {
		garbage[i] = byte(r.Uint32()) //nolint:gosec // any byte
	}
	return changeOccurrences(log, entry, func(b []byte, at int) []byte {
		switch d {
		case LogCut:
			return b[:at+in]
		case LogEntryFlipped:
			b[at+in] ^= bit
		default:
			copy(b[at:], garbage)
		}
		return b
	})
}

// changeOccurrences changes all occurrences of the given bytes in the files of a log.
func changeOccurrences(log string, what []byte, how func(b []byte, at int) []byte) error {
	list, err := os.ReadDir(log)
	found := false
	for _, e := range list {
		err = errors.Join(err, changeFile(filepath.Join(log, e.Name()), func(b []byte) []byte {
			for at := 0; ; at = min(at+1, len(b)) {
				next := bytes.Index(b[at:], what)
				if next < 0 {
					return b
				}
				found = true
				at += next
				b = how(b, at)
			}
		}))
	}
	if err == nil && !found {
		err = ErrNothingToDamage
	}
	return err
}

// drawEntry returns the last bytes of a random log entry. The piece is so short that the log files
// nearly always store it contiguously.
func drawEntry(data string, r *rand.Rand) ([]byte, error) {
	const part = 32
	var list [][]byte
	err := raftlog.Read(data, slog.New(slog.DiscardHandler), func(l *raft.Log) error {
		if len(l.Data) >= part {
			list = append(list, l.Data[len(l.Data)-part:])
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(list) == 0 {
		return nil, ErrNothingToDamage
	}
	return list[r.IntN(len(list))], nil
}

// inflictSnapshot damages the newest snapshot, because a node does not need older ones.
func (d Damage) inflictSnapshot(folder string, r *rand.Rand) error {
	snapshot, err := newestSnapshot(folder)
	if err != nil {
		return err
	}
	cut := func(b []byte) []byte { return b[:r.IntN(len(b))] }
	switch d {
	case SnapshotMeta:
		return changeFile(filepath.Join(snapshot, "meta.json"), cut)
	case SnapshotCut:
		return changeFile(filepath.Join(snapshot, "state.bin"), cut)
	default:
		return changeFile(filepath.Join(snapshot, "state.bin"), func(b []byte) []byte {
			b[r.IntN(len(b))] ^= 1 << r.IntN(8)
			return b
		})
	}
}

// newestSnapshot returns the snapshot folder (TERM-INDEX-MILLISECONDS) with the highest term and
// index.
func newestSnapshot(folder string) (path string, err error) {
	list, err := filepath.Glob(filepath.Join(folder, "*-*-*[0-9]"))
	var newest [3]uint64
	for _, p := range list {
		var id [3]uint64
		n, _ := fmt.Sscanf(filepath.Base(p), "%d-%d-%d", &id[0], &id[1], &id[2])
		if n == len(id) && slices.Compare(id[:], newest[:]) > 0 {
			path = p
			newest = id
		}
	}
	if path == "" {
		err = errors.Join(err, ErrNothingToDamage)
	}
	return path, err
}

func changeFile(path string, how func([]byte) []byte) error {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s", ErrNothingToDamage, path)
	}
	if err != nil {
		return err
	}
	return os.WriteFile(path, how(b), 0o600)
}
