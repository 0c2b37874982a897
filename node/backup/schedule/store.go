package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/node/backup"
)

// Entry is an existing backup.
type Entry struct {
	// Name is a [backup.Manifest.Name].
	Name string
	// MadeAt is parsed from the name, and Bytes is the size that the store reports.
	MadeAt time.Time
	Bytes  int64
}

// Store is a destination for backups. Files appear in it atomically. If the reason for a failure is
// known, the error wraps one of this package's errors, such as [ErrDenied].
type Store interface {
	// String returns the destination without credentials.
	String() string
	// Put writes a file of unknown size.
	Put(ctx context.Context, name string, content io.WriterTo) error
	// Open reads a file.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns all files that could be backups.
	List(ctx context.Context) ([]Entry, error)
	// Remove deletes a file, if it exists.
	Remove(ctx context.Context, name string) error
	// Below returns a store for a folder in this one, which no schedule prunes.
	Below(name string) Store
	// Reason classifies an error that occurred while reading a file from Open. It wraps the error
	// in the matching error of this package, such as [ErrDenied].
	Reason(err error) error
}

// ofLineage returns the backups of a [backup.Lineage], newest first.
func ofLineage(all []Entry, lineage string) []Entry {
	return filterByLineage(all, func(id string) bool { return id == lineage })
}

func filterByLineage(all []Entry, wanted func(lineage string) bool) []Entry {
	var list []Entry
	for _, e := range all {
		if id, at, ok := backup.ParseName(e.Name); ok && wanted(id) {
			e.MadeAt = at
			list = append(list, e)
		}
	}
	sortNewestFirst(list)
	return list
}

// concurrentReads is how many manifests are read at a time, to hide the latency of a bucket.
const concurrentReads = 8

// File is a stored backup with its manifest. The manifest's authenticity has not been verified.
type File struct {
	Entry
	Manifest backup.Manifest
	// Err says why the manifest could not be read.
	Err error
}

// AllClusters selects the backups of every cluster in [Files].
const AllClusters = ""

// Files reads the manifests of a cluster's backups, including the backups from before a restore.
// The newest state comes first.
func Files(ctx context.Context, store Store, clusterID string) ([]File, error) {
	all, err := store.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("list backups in %s: %w", store, err)
	}
	list := filterByLineage(all, func(lineage string) bool {
		return clusterID == AllClusters || lineage == clusterID || strings.HasPrefix(lineage, clusterID+".")
	})
	list = newestStateFirst(list, time.Now())
	files := make([]File, len(list))
	var reading errgroup.Group
	reading.SetLimit(concurrentReads)
	for i, e := range list {
		reading.Go(func() error {
			manifest, err := manifestOf(ctx, store, e.Name)
			files[i] = File{e, manifest, err}
			return nil
		})
	}
	return files, reading.Wait()
}

// newestStateFirst reorders a list that is sorted by time, so that a wrong clock cannot put an old
// state first. The backups of one lineage exchange their places by their Raft index. Only times can
// compare different lineages, so a time in the future counts as the oldest.
func newestStateFirst(byTime []Entry, now time.Time) []Entry {
	future := 0
	for future < len(byTime) && byTime[future].MadeAt.After(now.Add(maxClockSkew)) {
		future++
	}
	list := slices.Concat(byTime[future:], byTime[:future])
	lineageOf := func(e Entry) string {
		lineage, _, _ := backup.ParseName(e.Name)
		return lineage
	}
	byIndex := slices.SortedStableFunc(slices.Values(list), func(a, b Entry) int {
		return cmp.Compare(backup.IndexOf(b.Name), backup.IndexOf(a.Name))
	})
	queues := make(map[string][]Entry)
	for _, e := range byIndex {
		queues[lineageOf(e)] = append(queues[lineageOf(e)], e)
	}
	for i, e := range list {
		lineage := lineageOf(e)
		list[i] = queues[lineage][0]
		queues[lineage] = queues[lineage][1:]
	}
	return list
}

func manifestOf(ctx context.Context, store Store, name string) (backup.Manifest, error) {
	if err := ctx.Err(); err != nil {
		return backup.Manifest{}, err
	}
	in, err := store.Open(ctx, name)
	if err != nil {
		return backup.Manifest{}, err
	}
	defer func() { _ = in.Close() }()
	h, err := backup.ReadHeader(in)
	if err != nil {
		return backup.Manifest{}, store.Reason(err)
	}
	return h.Manifest, nil
}

// ErrRead says that a stored backup cannot be read. Every error from the reader that [Read] returns
// wraps both ErrRead and the cause.
var ErrRead = errors.New("cannot read backup")

// Read returns the content of a stored backup. The argument stall is a timeout: the reader fails if
// the store delivers nothing for that long. A network folder that hangs would otherwise block its
// caller forever, and with it every later restore. The caller closes the reader.
func Read(ctx context.Context, store Store, name string, stall time.Duration) io.ReadCloser {
	if _, _, valid := backup.ParseName(name); !valid || name != path.Base(name) {
		in, out := io.Pipe()
		reason := fmt.Errorf("%w: this is not the name of a scheduled backup", ErrMissing)
		_ = out.CloseWithError(readError(store, name, reason))
		return in
	}
	return ReadFile(ctx, store, name, stall)
}

func readError(store Store, name string, reason error) error {
	return fmt.Errorf("%w %.200q from %s: %w", ErrRead, name, store, reason)
}

// ReadFile is [Read] for any file, whose name the caller trusts.
func ReadFile(ctx context.Context, store Store, name string, stall time.Duration) io.ReadCloser {
	in, out := io.Pipe()
	fail := func(reason error) { _ = out.CloseWithError(readError(store, name, reason)) }
	ctx, cancel := context.WithCancel(ctx)
	watchdog := time.AfterFunc(stall, func() {
		fail(fmt.Errorf("%w: no data for %v", ErrAway, stall))
		cancel()
	})
	go func() {
		defer cancel()
		defer watchdog.Stop()
		if err := copyFrom(ctx, store, name, progressWriter{out, func() { watchdog.Reset(stall) }}); err != nil {
			fail(err)
			return
		}
		_ = out.Close()
	}()
	return in
}

func copyFrom(ctx context.Context, store Store, name string, out io.Writer) error {
	file, err := store.Open(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	if _, err := io.Copy(out, file); err != nil {
		return store.Reason(err)
	}
	return nil
}

// progressWriter reports each write.
type progressWriter struct {
	out    io.Writer
	report func()
}

// Write implements io.Writer.
func (w progressWriter) Write(p []byte) (int, error) {
	defer w.report()
	return w.out.Write(p)
}
