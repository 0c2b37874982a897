package raftlog

import (
	"context"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Deleted entries can contain secrets that a removed key-encryption key can still decrypt. Without
// this file, Pebble would keep their bytes in two places: in its tables until enough new data
// causes a compaction, and at the end of the write-ahead logs that it reuses.

// purge compacts the tables with deleted entries in the background.
type purge struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// startPurge compacts all entries from the beginning of the log up to an index, so it also
// completes a purge that a crash has interrupted.
func (s *Store) startPurge(through uint64) {
	previous := s.purge
	ctx, cancel := context.WithCancel(context.Background())
	p := &purge{cancel: cancel, done: make(chan struct{})}
	s.purge = p
	go func() {
		defer close(p.done)
		previous.stop()
		err := catchPanic(func() error { return s.db.Compact(ctx, entryKey(0), entryKey(through+1), false) })
		if err != nil && ctx.Err() == nil {
			s.fail(s.writeError(err))
		}
	}()
}

func (p *purge) stop() {
	if p != nil {
		p.cancel()
		<-p.done
	}
}

// reusedFile is a write-ahead log that overwrites the file of an earlier log. Close truncates the
// file, which removes the rest of the earlier log.
type reusedFile struct {
	vfs.File

	path    string
	written int64
}

// Write implements vfs.File.
func (f *reusedFile) Write(b []byte) (int, error) {
	n, err := f.File.Write(b)
	f.written += int64(n)
	return n, err
}

// Close implements vfs.File.
func (f *reusedFile) Close() error {
	if f.Fd() != vfs.InvalidFd {
		// An error can be ignored: Pebble never reads the old tail, and the next reuse truncates
		// the file again.
		_ = os.Truncate(f.path, f.written)
	}
	return f.File.Close()
}
