package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// decodingError is like the errors of msgpack, with which Raft decodes messages.
type decodingError struct{ cause error }

func (e decodingError) Error() string { return "msgpack decode error: " + e.cause.Error() }
func (e decodingError) Cause() error  { return e.cause }

// Messages of the library about closed connections are errors only while the node runs. Other
// errors always are.
func TestRaftLoggerWhileLeaving(t *testing.T) {
	t.Parallel()
	closed := &net.OpError{Op: "read", Net: "tcp", Err: net.ErrClosed}
	for name, c := range map[string]struct {
		leaving bool
		err     error
		want    string
	}{
		"running":            {false, closed, "ERROR"},
		"leaving":            {true, closed, "DEBUG"},
		"wrapped":            {true, fmt.Errorf("accept: %w", net.ErrClosed), "DEBUG"},
		"while decoding":     {true, decodingError{closed}, "DEBUG"},
		"the library closed": {true, raft.ErrTransportShutdown, "DEBUG"},
		"a member left too":  {true, io.EOF, "DEBUG"},
		"a member is gone":   {true, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}, "DEBUG"},
		"it is slow":         {false, io.EOF, "ERROR"},
		"the disk":           {true, errors.New("disk full"), "ERROR"},
		"it was deposed":     {false, errDeposed, "DEBUG"},
		"no error":           {true, nil, "ERROR"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var out bytes.Buffer
			var leaving atomic.Bool
			log := NewLogger(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug})),
				leaving.Load)
			leaving.Store(c.leaving)
			log.Named("net").Error("failed to decode incoming command", "error", c.err)
			require.Contains(t, out.String(), "level="+c.want+" ")
		})
	}
}

func TestListingSnapshotsWhileOneIsWrittenLogsNoWarning(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	log := NewLogger(slog.New(slog.NewTextHandler(&out, nil)), func() bool { return false })
	store, err := raft.NewFileSnapshotStoreWithLogger(t.TempDir(), 1, log)
	require.NoError(t, err)
	unfinished, err := store.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, nil)
	require.NoError(t, err)
	_, err = store.List()
	require.NoError(t, err)
	require.NoError(t, unfinished.Cancel())
	require.Empty(t, out.String())
}
