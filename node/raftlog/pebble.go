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

// The store contains some ten thousand entries, which are appended and deleted in order.
const (
	memTableBytes = 8 << 20 // twice this size is reserved on disk for the write-ahead log
	cacheBytes    = 4 << 20
	openFiles     = 64
	// partBytes of entries are written at once, plus the last entry. Pebble writes batches
	// of half a memtable or more on another path, which ends the process if the write
	// fails.
	partBytes = memTableBytes / 4
	// format of the files. Its write-ahead log distinguishes an end that a crash
	// interrupted from damage in the middle.
	format = pebble.FormatWALSyncChunks
)

// neverStall is an unreachable number of pending flushes and compactions. Writers that wait
// for a flush would wait forever if flushing fails, since Pebble retries it endlessly.
const neverStall = 1 << 10

// openStore opens the store of a folder, which must exist if readOnly. Errors about damage
// wrap ErrDamaged.
func openStore(path string, readOnly bool, log *slog.Logger, fail func(error)) (*pebble.DB, error) {
	return openOn(vfs.Default, path, readOnly, log, fail)
}

// openOn is openStore on any file system.
func openOn(disk vfs.FS, path string, readOnly bool, log *slog.Logger, fail func(error)) (*pebble.DB, error) {
	endless := make(chan error, 1)
	options := &pebble.Options{
		ReadOnly: readOnly, ErrorIfNotExists: readOnly, FormatMajorVersion: format,
		MemTableSize: memTableBytes, CacheSize: cacheBytes, MaxOpenFiles: openFiles,
		MemTableStopWritesThreshold: neverStall, L0StopWritesThreshold: neverStall,
		FS:     reportingFS{FS: disk, fail: fail},
		Logger: &logger{log: log, fail: fail},
		EventListener: &pebble.EventListener{
			BackgroundError: func(err error) { // Pebble would retry forever
				fail(err)
				select {
				case endless <- err:
				default:
				}
			},
			DataCorruption: func(info pebble.DataCorruptionInfo) { // its String has a stack of 5 KB
				fail(fmt.Errorf("%w: %s: %w", ErrDamaged, info.Path, info.Details))
			},
		},
	}
	options.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
	return openUnless(endless, path, options)
}

// openUnless opens a store, or returns the first error from endless: pebble.Open flushes
// the write-ahead log and never returns if that fails, as on a full disk. Its goroutine is
// leaked then, and the node stops.
func openUnless(endless <-chan error, path string, options *pebble.Options) (*pebble.DB, error) {
	type result struct {
		db  *pebble.DB
		err error
	}
	opened := make(chan result)
	left := make(chan struct{})
	go func() {
		var r result
		r.err = recovered(func() (err error) {
			r.db, err = pebble.Open(path, options)
			return err
		})
		select {
		case opened <- r:
		case <-left:
			if r.db != nil {
				_ = recovered(r.db.Close)
			}
		}
	}()
	select {
	case r := <-opened:
		return r.db, AsDamaged(r.err)
	case err := <-endless:
		close(left)
		return nil, AsDamaged(err)
	}
}

// AsDamaged marks an error of opening or reading a store as damage, except errors of the
// operating system, which may be temporary.
func AsDamaged(err error) error {
	if err == nil || errors.Is(err, ErrDamaged) {
		return err
	}
	if system := new(syscall.Errno); errors.As(err, system) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

// logger passes the store's messages to slog. Where Pebble would end the process, it
// reports the error and panics with fatal instead, so that the node stops normally.
type logger struct {
	log  *slog.Logger
	fail func(error)
}

type fatal struct{ err error }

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
	err := fmt.Errorf(format, args...) //nolint:err113 // text of the store
	for _, arg := range args {
		if cause, ok := arg.(error); ok {
			err = cause
		}
	}
	l.fail(err)
	panic(fatal{err})
}

// recovered returns a panic of the store as an error: Pebble panics if it finds unexpected
// damage.
func recovered(do func() error) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case fatal:
			err = p.err
		case error: // errors of the operating system are no damage
			err = AsDamaged(p)
		default:
			err = fmt.Errorf("%w: %v", ErrDamaged, p)
		}
	}()
	return do()
}
