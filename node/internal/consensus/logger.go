package consensus

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// NewLogger passes messages of the Raft library to slog. The function leaving reports whether the
// node is shutting down. Connection errors are expected then, so they are logged at debug level.
func NewLogger(to *slog.Logger, leaving func() bool) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Info, Output: discard{}})
	l.RegisterSink(&sink{to.With("part", "raft"), leaving})
	return l
}

// replicationFailures are the Raft library's log messages about failed replication to a member. The
// library repeats them for as long as the member is down, like its messages about failed
// heartbeats. They are therefore lowered to debug level, and [absenceTracker] logs a single line
// instead.
var replicationFailures = []string{
	"failed to appendEntries to", "failed to pipeline appendEntries", "failed to start pipeline replication to",
}

// needlessWarnings are always lowered to debug level. The warning about a temporary snapshot is
// needless because a node deletes leftovers when it starts, so a temporary snapshot is always one
// that is still being written.
var needlessWarnings = []string{"failed to heartbeat to", "failed to contact", "found temporary snapshot"}

type discard struct{}

// Write implements io.Writer.
func (discard) Write(p []byte) (int, error) { return len(p), nil }

type sink struct {
	to      *slog.Logger
	leaving func() bool
}

// Accept implements hclog.SinkAdapter.
func (s *sink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	levels := map[hclog.Level]slog.Level{
		hclog.Info: slog.LevelDebug, hclog.Warn: slog.LevelWarn, hclog.Error: slog.LevelError,
	}
	to, ok := levels[level]
	if !ok {
		to = slog.LevelDebug - 4
	}
	expected := aboutConnections(args) && (s.leaving() || slices.Contains(replicationFailures, msg))
	if expected || slices.ContainsFunc(args, isDeposed) || slices.Contains(needlessWarnings, msg) {
		to = min(to, slog.LevelDebug)
	}
	s.to.Log(context.Background(), to, msg, args...) //nolint:sloglint // messages of the library
}

// isDeposed reports whether an argument of a log message is errDeposed, which any change of the
// leader can cause.
func isDeposed(arg any) bool {
	err, _ := arg.(error)
	return errors.Is(err, errDeposed)
}

// aboutConnections reports whether the arguments of a log message contain a connection error. Such
// errors are expected while a node stops.
func aboutConnections(args []any) bool {
	for _, arg := range args {
		err, ok := arg.(error)
		if !ok {
			continue
		}
		// The errors of msgpack have a Cause method instead of Unwrap.
		var decoding interface{ Cause() error }
		if errors.As(err, &decoding) {
			err = decoding.Cause()
		}
		var network net.Error
		if errors.As(err, &network) {
			return true
		}
		shutdownErrors := []error{
			net.ErrClosed, io.EOF, context.Canceled, raft.ErrTransportShutdown, raft.ErrRaftShutdown,
		}
		for _, known := range shutdownErrors {
			if errors.Is(err, known) {
				return true
			}
		}
	}
	return false
}
