package schedule

import (
	"context"
	"io"
	"time"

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

// Store is a destination for backups. Files appear in it atomically. If the reason for a failure is known, the error wraps
// one of this package's errors, such as [ErrDenied].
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
	// Reason classifies an error that occurred while reading a file from Open. It wraps the error in the matching error of
	// this package, such as [ErrDenied].
	Reason(err error) error
}

// ofLineage returns the backups of a [backup.Lineage], newest first.
func ofLineage(all []Entry, lineage string) []Entry {
	return matching(all, func(id string) bool { return id == lineage })
}

func matching(all []Entry, wanted func(lineage string) bool) []Entry {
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
