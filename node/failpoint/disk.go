package failpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// LogFault selects how writes to a node's log fail.
type LogFault string

// These are the faults that a test can inject. With LogBroken and LogFull, a write fails and stores
// nothing. With LogUnsynced, the write is performed but reports an I/O error, as after a failed
// sync.
const (
	LogBroken   LogFault = "eio"
	LogUnsynced LogFault = "fsync"
	LogFull     LogFault = "enospc"
)

const stallPrefix = "stall "

var errLogFault = errors.New("unknown log fault")

// parse returns the error with which a write must fail, or the time by which it must be delayed.
func (l LogFault) parse() (err error, delay time.Duration) { //nolint:revive,staticcheck // err is data, not a failure
	switch l {
	case LogBroken, LogUnsynced:
		return syscall.EIO, 0
	case LogFull:
		return syscall.ENOSPC, 0
	}
	text, _ := strings.CutPrefix(string(l), stallPrefix)
	delay, err = time.ParseDuration(text)
	if err != nil {
		return fmt.Errorf("%w: %q", errLogFault, string(l)), 0
	}
	return nil, delay
}

func (f Folder) logFile(node string) string { return filepath.Join(string(f), node+".log") }

// FailLog makes every write to the node's log fail until HealLog.
func (f Folder) FailLog(node string, how LogFault) error {
	return f.writeFile(f.logFile(node), string(how))
}

// StallLog delays every write to the node's log until HealLog is called. HealLog also releases the
// writes that are waiting.
func (f Folder) StallLog(node string, by time.Duration) error {
	return f.writeFile(f.logFile(node), stallPrefix+by.String())
}

// HealLog ends FailLog and StallLog.
func (f Folder) HealLog(node string) error {
	if err := os.Remove(f.logFile(node)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("clear the log fault of %s: %w", node, err)
	}
	return nil
}

func (f Folder) syncsFile(node string) string { return filepath.Join(string(f), node+".syncs") }

// SlowSyncs delays each sync of the node's log, term and vote. A delay of 0 ends that.
func (f Folder) SlowSyncs(node string, by time.Duration) error {
	return f.writeFile(f.syncsFile(node), by.String())
}

// writeFile writes a file atomically.
func (f Folder) writeFile(path, text string) error {
	part := path + ".new"
	err := os.WriteFile(part, []byte(text), 0o600)
	if err == nil {
		err = os.Rename(part, path)
	}
	if err != nil {
		return fmt.Errorf("failpoint %s: %w", filepath.Base(path), err)
	}
	return nil
}

// write runs the callback do, which writes to the node's log. If a test has configured a fault, the
// write fails or is delayed.
func (f Folder) write(node string, do func() error) error {
	text, err := os.ReadFile(f.logFile(node))
	if err != nil {
		return do() // No fault is configured.
	}
	fault := LogFault(text)
	failure, delay := fault.parse()
	if fault == LogUnsynced {
		_ = do()
	}
	if failure != nil {
		return &fs.PathError{Op: "write", Path: "log of " + node, Err: failure}
	}
	for until := time.Now().Add(delay); time.Now().Before(until); time.Sleep(pollInterval) {
		if _, err := os.Lstat(f.logFile(node)); err != nil {
			break
		}
	}
	return do()
}
