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
	// MadeAt is from the name, Bytes from the store.
	MadeAt time.Time
	Bytes  int64
}

// Store is a destination for backups. Files appear in it atomically. Errors wrap one of
// this package's reasons if it is known.
type Store interface {
	// String returns the destination without credentials.
	String() string
	// Put writes a file of unknown size.
	Put(ctx context.Context, name string, content io.WriterTo) error
	// Open reads a file.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns everything that can be a backup.
	List(ctx context.Context) ([]Entry, error)
	// Remove deletes a file, if it exists.
	Remove(ctx context.Context, name string) error
	// Reason adds the reason to an error of reading what Open returned.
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
