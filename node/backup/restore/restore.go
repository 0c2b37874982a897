// Package restore restores backups. The complete file is received on the data folder's disk
// and checked before anything is proposed. Then commands stage it in the log, part by part,
// and a last command replaces the state. So all members restore it at the same log index,
// or none does.
//
// Raft's own Restore is not used: a leader that fails between installing and replicating a
// snapshot leaves a node whose log and state contradict each other.
//
//   - The file is authenticated again while it is staged, because it may have been corrupted on
//     disk.
//   - The leader decodes and checks the state before it proposes anything. The result of the check
//     depends on the program's version, so the other members must not repeat it. Instead, the last
//     command contains the hash of what was checked.
//   - Staging a part is idempotent. The state records the restore's random ID, which shows whether
//     the last command was applied. Staged parts are dropped when their leadership session ends, so
//     an incomplete restore never completes under another leader.
//   - A restore needs four times the file's size on disk: for the file, the log, a snapshot with
//     the staged parts, and a snapshot of the result.
//   - All members decode the state at the same moment. With too little memory they would all crash,
//     and crash again at each start. So the leader rejects a file unless five times its size fits
//     into the memory that is left below the leader's limit. The factor is an estimate.
package restore

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/seal"
)

// A restore can fail with these errors. It can also fail with the errors of package backup, with
// [node.ErrSealed], and with the errors of a proposal.
var (
	// ErrBusy says that another restore is running.
	ErrBusy = errors.New("another restore is running")
	// ErrTooLarge says that the backup exceeds the maximum size.
	ErrTooLarge = errors.New("backup is too large")
	// ErrNoSpace says that the data folder's disk has not enough free space.
	ErrNoSpace = errors.New("not enough disk space for the restore")
	// ErrOtherCluster says that the backup is from another cluster, and that this one is
	// not empty.
	ErrOtherCluster = errors.New("backup is from another cluster")
	// ErrOlder says that the restore would discard newer changes.
	ErrOlder = errors.New("changes made after the backup would be lost")
	// ErrStaging says that the parts of the backup could not be written to the Raft log in time.
	// The state is unchanged.
	ErrStaging = errors.New("backup could not be staged")
	// ErrNewerState says that the state is from a newer version of the program.
	ErrNewerState = errors.New("backup is from a newer version of Keysteward")
)

const (
	tempFilePrefix = "restore-"
	// maxFramingBytes is the maximum overhead of a backup file in bytes: the manifest, the length
	// fields and the authentication tags.
	maxFramingBytes = 2<<20 + fsm.MaxStaged/1000
	// diskSpaceFactor is the disk space that a restore needs, as a multiple of the file's size; see
	// the package comment.
	diskSpaceFactor = 4
	// minFreeBytes is the number of bytes that must always stay free for the log.
	minFreeBytes = 256 << 20
	// spaceCheckBytes is how many bytes are written between two checks of the free disk space.
	spaceCheckBytes = 16 << 20
)

// KeySource finds the key of a backup; see [seal.Sealer].
type KeySource interface {
	// OpenBackup returns the key of a backup.
	OpenBackup(ctx context.Context, m *backup.Manifest) (backup.Key, error)
}

// Restorer restores backups on one node, one at a time.
type Restorer struct {
	// Folder stores the received files. It is on the same disk as the log.
	Folder string
	Logger *slog.Logger

	busy atomic.Bool
	// free lets tests fake the amount of free disk space.
	free func() (uint64, error)
	// memory returns the memory limit of this process, or 0 if there is none.
	memory func() uint64
}

// New returns a restorer that stores received files in the folder. It deletes the files that a
// killed process left there.
func New(folder string, log *slog.Logger) *Restorer {
	left, _ := filepath.Glob(filepath.Join(folder, tempFilePrefix+"*"))
	for _, path := range left {
		_ = os.Remove(path)
	}
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Restorer{Folder: folder, Logger: log, memory: memoryLimit}
}

// File is a received and authenticated backup. The caller closes it.
type File struct {
	Manifest backup.Manifest
	Trailer  backup.Trailer
	// [File.Foresee] sets these fields to the secrets that a restore would discard: the public keys
	// of imported keys, and the fingerprint of the seed.
	DiscardedImports [][]byte
	DiscardedSeed    string

	restorer *Restorer
	file     *os.File
	key      backup.Key
	examined bool
	removals seal.Removals
}

// Receive reads a complete backup and checks that it is authentic: one of this node's
// key-encryption keys must decrypt its keyring. Until the file is closed, other calls
// return [ErrBusy].
func (r *Restorer) Receive(ctx context.Context, keySource KeySource, in io.Reader) (*File, error) {
	if !r.busy.CompareAndSwap(false, true) {
		return nil, ErrBusy
	}
	file, err := os.CreateTemp(r.Folder, tempFilePrefix+"*")
	if err != nil {
		r.busy.Store(false)
		return nil, fmt.Errorf("receive backup: %w", err)
	}
	f := &File{restorer: r, file: file}
	if err := f.receive(ctx, keySource, in); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Close deletes the file and allows the next restore.
func (f *File) Close() error {
	if f.file == nil {
		return nil
	}
	err := errors.Join(f.file.Close(), os.Remove(f.file.Name()))
	f.file = nil
	f.restorer.busy.Store(false)
	return err
}

func (f *File) receive(ctx context.Context, keySource KeySource, in io.Reader) error {
	out := &boundedWriter{file: f.file, free: f.restorer.freeSpace}
	n, err := io.Copy(out, in)
	if err != nil {
		return fmt.Errorf("receive backup: %w", err)
	}
	if err := f.restorer.checkSpace(uint64(n) * (diskSpaceFactor - 1)); err != nil { //nolint:gosec // not negative
		return err
	}
	// Check the file for accidental damage first, which needs no key. Otherwise a damaged file
	// could cause the misleading error that this node cannot decrypt the backup's keyring.
	if _, _, err := f.verify(nil); err != nil {
		return err
	}
	h, err := f.rewind()
	if err != nil {
		return err
	}
	f.key, err = keySource.OpenBackup(ctx, &h.Manifest)
	if err != nil {
		return err
	}
	f.Manifest, f.Trailer, err = f.verify(&f.key)
	return err
}

func (f *File) verify(key *backup.Key) (m backup.Manifest, t backup.Trailer, err error) {
	if _, err := f.file.Seek(0, io.SeekStart); err != nil {
		return m, t, fmt.Errorf("read backup: %w", err)
	}
	return backup.Verify(bufio.NewReaderSize(f.file, 1<<20), key)
}

func (f *File) rewind() (*backup.Header, error) {
	if _, err := f.file.Seek(0, io.SeekStart); err != nil {
		return nil, fmt.Errorf("read backup: %w", err)
	}
	return backup.ReadHeader(f.file)
}

// Options says which data the operator agrees to lose.
type Options struct {
	// Replace confirms that a backup of another cluster may replace this cluster. It must be this
	// cluster's ID.
	Replace string
	// Force allows the restore to discard changes made after the backup.
	Force bool
	// KeepRemovedKEKs leaves the backup's keyring as it is, even if it contains key-encryption keys
	// that were removed after the backup was made.
	KeepRemovedKEKs bool
}

// Check returns an error if the restore would discard more than the options allow. The
// state machine checks that again.
func (f *File) Check(view *fsm.View, opts Options) error {
	ownClusterID := view.Meta().GetClusterId()
	m := f.Manifest
	switch {
	case m.SnapshotFormat > fsm.SnapshotFormat, m.FeatureLevel > fsm.FeatureLevel:
		return fmt.Errorf("%w: it has snapshot format %d and feature level %d, but this version supports at most "+
			"format %d and level %d",
			ErrNewerState, m.SnapshotFormat, m.FeatureLevel, fsm.SnapshotFormat, fsm.FeatureLevel)
	case f.Trailer.Bytes > fsm.MaxStaged:
		return fmt.Errorf("%w: %d bytes, expected at most %d", ErrTooLarge, f.Trailer.Bytes, int64(fsm.MaxStaged))
	case opts.Replace != "" && opts.Replace != ownClusterID:
		return fmt.Errorf("%w: the cluster to replace is %q, but this is cluster %s",
			ErrOtherCluster, truncate(opts.Replace), ownClusterID)
	case isEmptyState(view):
		return nil
	case m.ClusterID != ownClusterID && opts.Replace == "":
		return fmt.Errorf("%w: the backup is from cluster %s, but this is cluster %s, which has %s",
			ErrOtherCluster, m.ClusterID, ownClusterID, contentText(view))
	case m.ClusterID == ownClusterID && !opts.Force:
		return fmt.Errorf("%w: the backup has Raft index %d, but the cluster is at index %d and has %s",
			ErrOlder, m.Index, view.Meta().GetAppliedIndex(), contentText(view))
	}
	return nil
}

// isEmptyState reports whether the state contains nothing that an operator would miss.
func isEmptyState(view *fsm.View) bool {
	for range view.Keys(nil) {
		return false
	}
	for range view.Deposits(nil) {
		return false
	}
	for range view.Projects() {
		return false
	}
	for range view.ClusterProviders() {
		return false
	}
	return true
}

// contentText describes what a cluster would lose.
func contentText(view *fsm.View) string {
	keys := uint64(0)
	deposits := uint64(0)
	clouds := 0
	for _, n := range view.Meta().GetKeyCounts() {
		keys += n
	}
	for _, n := range view.Meta().GetDepositCounts() {
		deposits += n
	}
	for range view.AllClouds() {
		clouds++
	}
	return fmt.Sprintf("%s, %s, %s",
		format.Plural(keys, "key"), format.Plural(deposits, "deposit"), format.Plural(clouds, "logical cloud"))
}

func truncate(s string) string { return s[:min(len(s), 64)] }

func (r *Restorer) freeSpace() (uint64, error) {
	if r.free != nil {
		return r.free()
	}
	var s unix.Statfs_t
	if err := unix.Statfs(r.Folder, &s); err != nil {
		return 0, fmt.Errorf("free space of %s: %w", r.Folder, err)
	}
	return s.Bavail * uint64(s.Bsize), nil //nolint:gosec // not negative
}

func (r *Restorer) checkSpace(need uint64) error {
	free, err := r.freeSpace()
	if err != nil {
		return err
	}
	if free < need+minFreeBytes {
		return fmt.Errorf("%w: %d MiB free, %d MiB required", ErrNoSpace, free>>20, (need+minFreeBytes)>>20)
	}
	return nil
}

// boundedWriter stops when the file becomes too large, or the disk too full.
type boundedWriter struct {
	file      *os.File
	free      func() (uint64, error)
	n         int64
	nextCheck int64 // The free space is checked again when n exceeds nextCheck.
}

// Write implements io.Writer.
func (b *boundedWriter) Write(p []byte) (int, error) {
	b.n += int64(len(p))
	if b.n > fsm.MaxStaged+maxFramingBytes {
		return 0, ErrTooLarge
	}
	if b.n > b.nextCheck {
		free, err := b.free()
		if err != nil {
			return 0, err
		}
		if free < minFreeBytes+spaceCheckBytes {
			return 0, fmt.Errorf("%w: %d MiB free, %d MiB must stay free",
				ErrNoSpace, free>>20, (minFreeBytes+spaceCheckBytes)>>20)
		}
		b.nextCheck = b.n + spaceCheckBytes
	}
	return b.file.Write(p)
}
