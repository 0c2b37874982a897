package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// These sizes suit a store of tens of thousands of entries, which are appended and deleted in
// order.
const (
	// Pebble reserves twice memTableBytes on disk for the write-ahead log.
	memTableBytes = 8 << 20
	cacheBytes    = 4 << 20
	openFiles     = 64
	// partBytes limits the size of a batch: once a batch has reached this size, no more entries are
	// added. Pebble treats a batch of half a memtable or more specially, and ends the process if
	// writing such a batch fails.
	partBytes = memTableBytes / 4
	// format is the version of Pebble's files. With this version, Pebble can tell whether the last
	// write to the write-ahead log was interrupted by a crash, or whether that log is damaged in
	// the middle.
	format = pebble.FormatWALSyncChunks
)

// neverStall is the number of pending flushes or compactions at which Pebble stalls writers. It is
// too high ever to be reached. A stalled writer would wait forever if flushing fails, because
// Pebble retries a flush endlessly.
const neverStall = 1 << 10

// openStore opens the store in a folder. If readOnly is true, the store must already exist. Errors
// about damage wrap ErrDamaged.
func openStore(path string, readOnly bool, log *slog.Logger, fail func(error)) (*pebble.DB, error) {
	return openOn(vfs.Default, path, readOnly, log, fail)
}

// openOn opens the Pebble store at path on the given file system. The store reports fatal errors to
// the callback fail.
func openOn(disk vfs.FS, path string, readOnly bool, log *slog.Logger, fail func(error)) (*pebble.DB, error) {
	backgroundErrors := make(chan error, 1)
	options := &pebble.Options{
		ReadOnly: readOnly, ErrorIfNotExists: readOnly, FormatMajorVersion: format,
		MemTableSize: memTableBytes, CacheSize: cacheBytes, MaxOpenFiles: openFiles,
		MemTableStopWritesThreshold: neverStall, L0StopWritesThreshold: neverStall,
		FS:     reportingFS{FS: disk, fail: fail},
		Logger: &logger{log: log, fail: fail},
		EventListener: &pebble.EventListener{
			// Pebble would retry a failed background operation forever, so the first failure is
			// reported as fatal.
			BackgroundError: func(err error) {
				fail(err)
				select {
				case backgroundErrors <- err:
				default:
				}
			},
			// Use only the path and the details, because info.String includes a long stack trace
			// (5 KB).
			DataCorruption: func(info pebble.DataCorruptionInfo) {
				fail(fmt.Errorf("%w: %s: %w", ErrDamaged, info.Path, info.Details))
			},
		},
	}
	options.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
	return openUntilBackgroundError(backgroundErrors, path, options)
}

// openUntilBackgroundError opens a store, but gives up at the first error from backgroundErrors.
// This is needed because pebble.Open never returns if it cannot flush the write-ahead log, as on a
// full disk. The goroutine that called pebble.Open leaks, which is harmless because the node stops.
func openUntilBackgroundError(backgroundErrors <-chan error, path string, options *pebble.Options) (*pebble.DB, error) {
	type result struct {
		db  *pebble.DB
		err error
	}
	opened := make(chan result)
	gaveUp := make(chan struct{})
	go func() {
		var r result
		r.err = catchPanic(func() (err error) {
			r.db, err = pebble.Open(path, options)
			return err
		})
		select {
		case opened <- r:
		case <-gaveUp:
			if r.db != nil {
				_ = catchPanic(r.db.Close)
			}
		}
	}()
	select {
	case r := <-opened:
		return r.db, AsDamaged(r.err)
	case err := <-backgroundErrors:
		close(gaveUp)
		return nil, AsDamaged(err)
	}
}

// AsDamaged marks an error from opening or reading a store as ErrDamaged. It returns operating
// system errors unchanged, because they may be temporary. A missing file is the exception, and
// counts as damage.
func AsDamaged(err error) error {
	if err == nil || errors.Is(err, ErrDamaged) {
		return err
	}
	if system := new(syscall.Errno); errors.As(err, system) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

// logger passes Pebble's messages to slog. Where Pebble would end the process, logger reports the
// error and panics with a [fatalError] instead, so that the node can shut down in an orderly
// way.
type logger struct {
	log  *slog.Logger
	fail func(error)
}

type fatalError struct{ err error }

// Infof implements pebble.Logger.
func (l *logger) Infof(format string, args ...any) {
	l.log.Debug("log store", "says", fmt.Sprintf(format, args...))
}

// Errorf implements pebble.Logger.
func (l *logger) Errorf(format string, args ...any) {
	l.log.Error("log store", "says", fmt.Sprintf(format, args...))
}

// Fatalf implements pebble.Logger. It must not return.
func (l *logger) Fatalf(format string, args ...any) {
	err := fmt.Errorf(format, args...) //nolint:err113 // the text comes from Pebble
	for _, arg := range args {
		if cause, ok := arg.(error); ok {
			err = cause
		}
	}
	l.fail(err)
	panic(fatalError{err})
}

// catchPanic runs the callback and turns a panic into an error. Pebble panics when it finds
// unexpected damage.
func catchPanic(do func() error) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case fatalError:
			err = p.err
		case error:
			// Report the panic as a damaged store, unless AsDamaged finds that it is an operating
			// system error.
			err = AsDamaged(p)
		default:
			err = fmt.Errorf("%w: %v", ErrDamaged, p)
		}
	}()
	return do()
}
