package auditlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/node/atomicfile"
)

// ErrForeignFile means that the file contains something other than audit records. The file was left
// unchanged.
var ErrForeignFile = errors.New("file does not contain audit records: choose another file, or move this one")

// ErrInUse means that the file is locked.
var ErrInUse = errors.New("another process writes to this audit file")

type output struct {
	path string
	file *os.File
}

// reopen opens the audit file again and continues after its last record. If the file is empty, as
// after a rotation, the shipper continues after the last record that it wrote to the previous file.
func (s *Shipper) reopen() error {
	s.closeOutput()
	out, last, err := openOutput(s.cfg.Path)
	if err != nil {
		return fmt.Errorf("audit file %s: %w", s.cfg.Path, err)
	}
	s.out = out
	if last != nil {
		s.last.Store(last)
	}
	return nil
}

// reopenIfMoved opens the file again if it was rotated or is closed, and reports whether it did.
func (s *Shipper) reopenIfMoved() (reopened bool, err error) {
	if s.out != nil {
		opened, err := s.out.file.Stat()
		if err != nil {
			return false, fmt.Errorf("audit file: %w", err)
		}
		if atPath, err := os.Stat(s.cfg.Path); err == nil && os.SameFile(opened, atPath) {
			return false, nil
		}
	}
	return true, s.reopen()
}

// closeOutput closes the file and ignores errors. If a problem persists, opening the file again
// reports it.
func (s *Shipper) closeOutput() {
	if s.out != nil {
		_ = s.out.close()
		s.out = nil
	}
}

func (o *output) close() error {
	if err := o.file.Close(); err != nil {
		return fmt.Errorf("close the audit file: %w", err)
	}
	return nil
}

// typicalLine is a size in bytes that most lines stay below.
const typicalLine = 640

// append writes and syncs lines.
func (o *output) append(lines []audit.Line) error {
	text := make([]byte, 0, len(lines)*typicalLine)
	for _, l := range lines {
		var err error
		text, err = l.Append(text)
		if err != nil {
			return err
		}
	}
	if _, err := o.file.Write(text); err != nil {
		return fmt.Errorf("write audit records: %w", err)
	}
	if err := o.file.Sync(); err != nil {
		return fmt.Errorf("write audit records: %w", err)
	}
	return nil
}

// openOutput opens, locks and repairs the file. last is the position of its last line, or nil if
// the file is empty.
func openOutput(path string) (o *output, last *audit.Head, err error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND|os.O_CREATE|unix.O_NONBLOCK, 0o600)
	if err != nil {
		return nil, nil, err
	}
	defer func() {
		if err != nil {
			_ = f.Close()
		}
	}()
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, nil, fmt.Errorf("%w: not a regular file", ErrForeignFile)
	}
	switch err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); {
	case errors.Is(err, unix.EWOULDBLOCK):
		return nil, nil, ErrInUse
	case err != nil:
		return nil, nil, fmt.Errorf("lock: %w", err)
	}
	last, err = repair(f, info.Size())
	if err != nil {
		return nil, nil, err
	}
	if err := atomicfile.SyncFolder(filepath.Dir(path)); err != nil && !errors.Is(err, fs.ErrPermission) {
		return nil, nil, err
	}
	return &output{path: path, file: f}, last, nil
}

// repair removes an incomplete last line, and returns the position of the last complete line. If
// the file ends with anything but audit records, repair fails and leaves it unchanged.
func repair(f *os.File, size int64) (*audit.Head, error) {
	tail := make([]byte, min(size, 2*audit.MaxLine))
	if _, err := f.ReadAt(tail, size-int64(len(tail))); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	whole := tail[:bytes.LastIndexByte(tail, '\n')+1]
	var last *audit.Head
	for len(whole) > 0 && last == nil {
		start := bytes.LastIndexByte(whole[:len(whole)-1], '\n') + 1
		l, err := audit.ParseLine(whole[start : len(whole)-1])
		switch {
		case err == nil:
			h := headOf(l)
			last = &h
		case bytes.IndexByte(whole[start:], 0) >= 0:
			// Discard a line with zero bytes as incomplete. After a power failure, disk blocks that
			// were not written yet read as zeros.
			whole = whole[:start]
		default:
			return nil, fmt.Errorf("%w: last line: %w", ErrForeignFile, err)
		}
	}
	torn := tail[len(whole):]
	isOtherText := len(torn) > 0 && !isRecordPrefix(torn)
	if len(torn) > audit.MaxLine || isOtherText {
		return nil, ErrForeignFile
	}
	if len(torn) > 0 {
		if err := f.Truncate(size - int64(len(torn))); err != nil {
			return nil, fmt.Errorf("remove the incomplete last line: %w", err)
		}
		if err := f.Sync(); err != nil {
			return nil, fmt.Errorf("remove the incomplete last line: %w", err)
		}
	}
	return last, nil
}

// isRecordPrefix reports whether an incomplete line begins like an audit record.
func isRecordPrefix(torn []byte) bool {
	torn, _, _ = bytes.Cut(torn, []byte{0})
	for _, begin := range []string{`{"seq":`, `{"gap":`} {
		if n := min(len(begin), len(torn)); string(torn[:n]) == begin[:n] {
			return true
		}
	}
	return false
}
