package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
)

// ErrFolderLost says that the data folder or a part of it was deleted or replaced while the
// node was running. Later writes are lost, so the node must stop.
var ErrFolderLost = errors.New("the data folder was deleted or replaced while the node ran")

// Lost returns an error that wraps [ErrFolderLost] if the folder was deleted or replaced since it
// was opened.
func (f *Folder) Lost() error { return f.held.check() }

// Poll is like [Folder.Lost], but returns an error only if the previous poll failed too. A network
// file system can briefly report files as missing while it switches servers.
func (f *Folder) Poll() error {
	err := f.Lost()
	before := f.LastPoll()
	f.held.lastPollErr.Store(&err)
	if before == nil {
		return nil
	}
	return err
}

// LastPoll returns the error that the latest poll found, or nil. It never waits for the disk.
func (f *Folder) LastPoll() error {
	if err := f.held.lastPollErr.Load(); err != nil {
		return *err
	}
	return nil
}

// heldFiles detects that a data folder was deleted or replaced. It tracks folders and files that
// the node never replaces while it runs. It keeps them open, because a file system may reuse the
// inode number of a closed file.
type heldFiles struct {
	// mu guards files. It is held during checks, which wait for the disk.
	mu    sync.Mutex
	files []*os.File
	// lastPollErr is the error that [Folder.Poll] found in its latest check, or nil.
	lastPollErr atomic.Pointer[error]
}

func (h *heldFiles) add(paths ...string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, path := range paths {
		f, err := os.Open(path)
		if err != nil {
			return fmt.Errorf("data folder: %w", err)
		}
		h.files = append(h.files, f)
	}
	return nil
}

// check returns an error that wraps [ErrFolderLost] if a path no longer leads to the open
// file. Other errors, such as missing permissions, prove nothing and are ignored.
func (h *heldFiles) check() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, f := range h.files {
		now, err := os.Stat(f.Name())
		if err == nil {
			var had os.FileInfo
			had, err = f.Stat()
			if err == nil && !os.SameFile(had, now) {
				return fmt.Errorf("%w: %s was replaced", ErrFolderLost, f.Name())
			}
		}
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ESTALE) {
			return fmt.Errorf("%w: %s no longer exists", ErrFolderLost, f.Name())
		}
	}
	return nil
}

func (h *heldFiles) close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	var errs []error
	for _, f := range h.files {
		errs = append(errs, f.Close())
	}
	h.files = nil
	return errors.Join(errs...)
}
