package raftlog

import (
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// reportingFS is a file system that calls fail when a file cannot be created, written or synced. It
// is needed because Pebble ends the process without a message after some failures, for example if
// it cannot create the next write-ahead log.
type reportingFS struct {
	vfs.FS

	fail func(error)
}

// Unwrap implements vfs.FS.
func (w reportingFS) Unwrap() vfs.FS { return w.FS }

// Create implements vfs.FS.
func (w reportingFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := w.FS.Create(name, category)
	return w.file(f, err)
}

// ReuseForWrite implements vfs.FS.
func (w reportingFS) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := w.FS.ReuseForWrite(old, name, category)
	return w.file(&reusedFile{File: f, path: name}, err)
}

// OpenDir implements vfs.FS.
func (w reportingFS) OpenDir(name string) (vfs.File, error) {
	f, err := w.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return reportingFile{File: f, fail: w.fail}, nil
}

func (w reportingFS) file(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		w.fail(err)
		return nil, err
	}
	return reportingFile{File: f, fail: w.fail}, nil
}

type reportingFile struct {
	vfs.File

	fail func(error)
}

func (f reportingFile) report(err error) error {
	if err != nil {
		f.fail(err)
	}
	return err
}

// Write implements vfs.File.
func (f reportingFile) Write(b []byte) (int, error) {
	n, err := f.File.Write(b)
	return n, f.report(err)
}

// Sync implements vfs.File.
func (f reportingFile) Sync() error { return f.report(f.File.Sync()) }

// SyncData implements vfs.File.
func (f reportingFile) SyncData() error { return f.report(f.File.SyncData()) }

// SyncTo implements vfs.File.
func (f reportingFile) SyncTo(length int64) (bool, error) {
	full, err := f.File.SyncTo(length)
	return full, f.report(err)
}

// firstError keeps the first error that any goroutine reports.
type firstError struct {
	mu  sync.Mutex
	err error
}

func (h *firstError) fail(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.err == nil {
		h.err = err
	}
}

func (h *firstError) failure() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.err
}
