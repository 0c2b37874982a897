package datadir

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/atomicfile"
)

// These are the names of a snapshot's files. Raft's checksum in meta.json covers only state.bin, so
// the checksum of meta.json is kept in a file of its own. That file can be missing after a crash.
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

// Create implements raft.SnapshotStore. It fails if the data folder was deleted, because the Raft
// library would otherwise create the folder again.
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
	return &checksumSink{SnapshotSink: sink, folder: filepath.Join(s.folder, sink.ID())}, nil
}

type checksumSink struct {
	raft.SnapshotSink

	folder string
	// ended is true once the sink was closed or canceled. Raft calls Close even after that, and
	// Close must then do nothing.
	ended bool
}

// Cancel implements raft.SnapshotSink.
func (s *checksumSink) Cancel() error {
	s.ended = true
	return s.SnapshotSink.Cancel()
}

// Close implements raft.SnapshotSink.
func (s *checksumSink) Close() error {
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
		return fmt.Errorf("write the snapshot checksum: %w", err)
	}
	return nil
}

func sumText(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

// storedMeta is the content of meta.json.
type storedMeta struct {
	raft.SnapshotMeta

	CRC []byte
}

// newestSnapshot checks all snapshots and returns the newest, or the zero value if there is none.
// It fails if the newest snapshot is damaged. The Raft library would skip that snapshot, but the
// node may then lack entries that it has acknowledged. A damaged snapshot that is older than an
// intact one is only logged.
func newestSnapshot(folder string, log *slog.Logger) (newest raft.SnapshotMeta, err error) {
	entries, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return newest, nil
	}
	if err != nil {
		return newest, fmt.Errorf("snapshots: %w", err)
	}
	removed := raft.SnapshotMeta{}
	var damaged []checkedSnapshot
	for _, s := range readSnapshots(folder, entries) {
		meta := s.meta
		err := s.err
		switch {
		case errors.Is(err, errFilesMissing):
			if newer(meta, removed) {
				removed = meta
			}
		case err != nil && s.orderIsSafe && errors.Is(err, ErrDamaged):
			damaged = append(damaged, s)
		case err != nil:
			return newest, err
		case newer(meta, newest):
			newest = meta
		}
	}
	if newer(removed, newest) {
		return newest, fmt.Errorf("%w: files of the newest snapshot %s are missing", ErrDamaged, removed.ID)
	}
	return newest, checkDamaged(damaged, newest, log)
}

// checkDamaged returns an error if a damaged snapshot is newer than the newest intact one.
func checkDamaged(damaged []checkedSnapshot, newest raft.SnapshotMeta, log *slog.Logger) error {
	for _, d := range damaged {
		if !newer(newest, d.meta) {
			return d.err
		}
	}
	for _, d := range damaged {
		log.Warn("old snapshot is damaged, "+
			"but a newer one is intact", "snapshot", d.meta.ID, "newest", newest.ID, "error", d.err)
	}
	return nil
}

// checkedSnapshot is the result of [readSnapshot].
type checkedSnapshot struct {
	meta        raft.SnapshotMeta
	orderIsSafe bool
	err         error
}

// readSnapshots checks all complete snapshots at the same time.
func readSnapshots(folder string, entries []fs.DirEntry) []checkedSnapshot {
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		return !e.IsDir() || strings.HasSuffix(e.Name(), tmpSuffix)
	})
	list := make([]checkedSnapshot, len(entries))
	var all sync.WaitGroup
	for i, e := range entries {
		all.Go(func() {
			list[i].meta, list[i].orderIsSafe, list[i].err = readSnapshot(filepath.Join(folder, e.Name()))
		})
	}
	all.Wait()
	return list
}

// tmpSuffix is the suffix in the folder name of a snapshot that is still being written.
const tmpSuffix = ".tmp"

func newer(a, b raft.SnapshotMeta) bool {
	return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index)) > 0
}

// errFilesMissing says that files of a snapshot are missing, as after a crash during its
// removal.
var errFilesMissing = errors.New("snapshot files are missing")

// readSnapshot checks a snapshot without applying it. If the snapshot is damaged or incomplete, the
// returned term and index come from the name of its folder. An error that does not wrap ErrDamaged
// means that a file could not be read.
//
// The Raft library orders snapshots by their meta.json alone, so a corrupted meta.json could make
// an old snapshot look like the newest. orderIsSafe is true if there is no such risk: meta.json is
// either intact, or is invalid JSON, which makes the library skip the snapshot.
func readSnapshot(folder string) (found raft.SnapshotMeta, orderIsSafe bool, err error) {
	name := filepath.Base(folder)
	found.ID = name
	var at uint64
	if n, err := fmt.Sscanf(name, "%d-%d-%d", &found.Term, &found.Index, &at); n != 3 {
		return found, false, fmt.Errorf("%w: snapshot %s: invalid name: %w", ErrDamaged, name, err)
	}
	meta, orderIsSafe, err := readSnapshotMeta(folder, found)
	if err == nil {
		orderIsSafe = true
		err = checkState(filepath.Join(folder, stateFile), meta)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return found, false, errFilesMissing
	case err != nil:
		return found, orderIsSafe, fmt.Errorf("snapshot %s: %w", name, err)
	}
	return meta.SnapshotMeta, true, nil
}

// readSnapshotMeta checks and returns the content of meta.json.
func readSnapshotMeta(folder string, named raft.SnapshotMeta) (meta storedMeta, orderIsSafe bool, err error) {
	text, err := os.ReadFile(filepath.Join(folder, metaFile))
	if err != nil {
		return meta, false, err
	}
	if err := json.Unmarshal(text, &meta); err != nil {
		// Parse the file again as the Raft library does, to learn whether the library would skip
		// this snapshot. Unlike json.Unmarshal, its decoder ignores data after the JSON value, so
		// it may still accept the file.
		orderIsSafe := json.NewDecoder(bytes.NewReader(text)).Decode(new(storedMeta)) != nil
		return meta, orderIsSafe, fmt.Errorf("%w: invalid %s: %w", ErrDamaged, metaFile, err)
	}
	switch sum, err := os.ReadFile(filepath.Join(folder, metaSumFile)); {
	case errors.Is(err, fs.ErrNotExist):
		// Older versions wrote no checksum, and a crash can lose it.
	case err != nil:
		return meta, false, err
	case strings.TrimSpace(string(sum)) != sumText(text):
		return meta, false, fmt.Errorf("%w: %s does not match its checksum", ErrDamaged, metaFile)
	}
	if meta.ID != named.ID || meta.Term != named.Term || meta.Index != named.Index {
		return meta, false, fmt.Errorf("%w: %s describes snapshot %s with index %d and term %d",
			ErrDamaged, metaFile, meta.ID, meta.Index, meta.Term)
	}
	return meta, true, nil
}

func checkState(path string, meta storedMeta) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	size, err := io.Copy(sum, f)
	if err != nil {
		return err
	}
	if size != meta.Size {
		return fmt.Errorf("%w: %s has %d of %d bytes", ErrDamaged, stateFile, size, meta.Size)
	}
	if !bytes.Equal(sum.Sum(nil), meta.CRC) {
		return fmt.Errorf("%w: %s does not match its checksum", ErrDamaged, stateFile)
	}
	return nil
}

// damagedPrefix is the prefix in the name of a damaged snapshot that was moved out of the snapshot
// folder.
const damagedPrefix = "damaged-snapshot-"

// moveDamagedSnapshots moves old snapshots with an invalid meta.json out of the snapshot folder.
// The Raft library ignores such snapshots and never deletes them, so the node would warn about them
// at every start. Call it after newestSnapshot, which ensures that a newer snapshot is intact.
func moveDamagedSnapshots(data string, log *slog.Logger) {
	folder := filepath.Join(data, snapshotsFolder)
	list, err := os.ReadDir(folder)
	if err != nil {
		return
	}
	for _, e := range list {
		if !e.IsDir() || strings.HasSuffix(e.Name(), tmpSuffix) {
			continue
		}
		from := filepath.Join(folder, e.Name())
		to := filepath.Join(data, damagedPrefix+e.Name())
		_, orderIsSafe, metaErr := readSnapshotMeta(from, raft.SnapshotMeta{ID: e.Name()})
		if !orderIsSafe || !errors.Is(metaErr, ErrDamaged) {
			continue
		}
		if err := os.Rename(from, to); err != nil {
			log.Warn("cannot move damaged snapshot", "snapshot", from, "error", err)
			continue
		}
		log.Warn("damaged snapshot moved aside: a newer one is intact", "snapshot", to)
	}
}

// removeIncomplete removes snapshots that a crash interrupted, because the Raft library leaves them
// behind. Failures are only logged.
func removeIncomplete(folder string, log *slog.Logger) {
	list, err := os.ReadDir(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot remove incomplete snapshots", "folder", folder, "error", err)
	}
	for _, e := range list {
		if !strings.HasSuffix(e.Name(), tmpSuffix) {
			continue
		}
		path := filepath.Join(folder, e.Name())
		if err := os.RemoveAll(path); err != nil {
			log.Warn("cannot remove incomplete snapshot", "snapshot", path, "error", err)
			continue
		}
		log.Info("incomplete snapshot removed", "snapshot", path)
	}
}
