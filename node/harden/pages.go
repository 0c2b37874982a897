package harden

import (
	"fmt"
	"os"
	"sync"
)

// unlocked tracks the pages that are in use but could not be locked.
var unlocked = struct {
	sync.Mutex
	pages  map[*byte]bool
	bytes  int
	reason error
	first  chan struct{}
}{pages: make(map[*byte]bool), first: make(chan struct{})}

// NewPages returns at least n bytes of zeroed memory for secrets. The memory consists of whole
// pages outside of Go's heap, which are locked against swapping and excluded from core dumps. Pages
// that cannot be locked are used anyway, because a validator must keep signing. [Unlocked] reports
// such pages.
func NewPages(n int) []byte {
	size := os.Getpagesize()
	pages, err := mapLocked((max(n, 1) + size - 1) / size * size)
	if err == nil {
		return pages
	}
	unlocked.Lock()
	defer unlocked.Unlock()
	if unlocked.reason == nil {
		close(unlocked.first)
	}
	unlocked.pages[&pages[0]] = true
	unlocked.bytes += len(pages)
	unlocked.reason = fmt.Errorf("cannot lock memory (%w): raise the limit (ulimit -l, LimitMEMLOCK= of systemd, "+
		"--ulimit memlock= of a container) or grant CAP_IPC_LOCK, and restart the node; or disable swap", err)
	return pages
}

// FreePages clears and releases a result of [NewPages].
func FreePages(pages []byte) {
	clear(pages)
	unlocked.Lock()
	if unlocked.pages[&pages[0]] {
		delete(unlocked.pages, &pages[0])
		unlocked.bytes -= len(pages)
	}
	unlocked.Unlock()
	unmap(pages)
}

// Unlocked returns how many bytes from [NewPages] are in use without being locked. The error
// describes the last failure to lock memory and how to fix it.
func Unlocked() (bytes int, reason error) {
	unlocked.Lock()
	defer unlocked.Unlock()
	return unlocked.bytes, unlocked.reason
}

// LockFailed returns a channel that is closed the first time that pages cannot be locked.
func LockFailed() <-chan struct{} { return unlocked.first }
