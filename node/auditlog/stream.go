package auditlog

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
)

// stopGrace is how long a stopping node waits for the reader of a stream.
const stopGrace = time.Second

var errNotRead = errors.New(
	"no process is reading the audit stream: the remaining records will be written at the next start",
)

// stream is an output that cannot be read back, synced or repaired, such as a container's standard
// output.
type stream struct {
	out      io.Writer
	stopping <-chan struct{}
	// torn means that a failed write has left an incomplete line.
	torn bool
}

// shipToStream writes a batch to the stream. Even if the batch fails partway, it records the lines
// that were written, so that a retry does not repeat them.
func (s *Shipper) shipToStream(view *fsm.View, batch []audit.Line) error {
	written, err := s.stream.append(batch)
	if written == 0 {
		return err
	}
	return errors.Join(err, s.recordWritten(view, batch[:written]))
}

// append returns how many lines it has written. A write to a full pipe cannot be interrupted, so
// append abandons it when the node stops.
func (s *stream) append(lines []audit.Line) (_ int, err error) {
	var written atomic.Int64
	done := make(chan error, 1)
	go func() {
		defer close(done)
		for _, l := range lines {
			if err := s.write(l); err != nil {
				done <- err
				return
			}
			written.Add(1)
		}
	}()
	select {
	case err = <-done:
	case <-s.stopping:
		select {
		case err = <-done:
		case <-time.After(stopGrace):
			err = errNotRead
		}
	}
	return int(written.Load()), err
}

// write uses one system call for each line, so that a log message cannot land in the middle of a
// line if the node's log goes to the same pipe.
func (s *stream) write(l audit.Line) error {
	text := make([]byte, 0, typicalLine)
	if s.torn {
		text = append(text, '\n')
	}
	text, err := l.Append(text)
	if err != nil {
		return err
	}
	n, err := s.out.Write(text)
	if n > 0 {
		s.torn = text[n-1] != '\n'
	}
	if err != nil {
		return fmt.Errorf("write audit records: %w", err)
	}
	return nil
}
