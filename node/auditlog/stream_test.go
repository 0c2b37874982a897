package auditlog

import (
	"bytes"
	"context"
	"io"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

// collector fails at one of its writes.
type collector struct {
	bytes.Buffer
	failsIn int
}

func (c *collector) Write(p []byte) (int, error) {
	c.failsIn--
	if c.failsIn == 0 {
		return 0, syscall.EPIPE
	}
	return c.Buffer.Write(p)
}

func (s *stage) openStream(out io.Writer) {
	s.Helper()
	require.NoError(s, s.shipper.Close())
	cfg := s.config()
	cfg.Stream = out
	var err error
	s.shipper, err = Open(cfg)
	require.NoError(s, err)
}

func TestStreamGetsEachRecordOnceDespiteFailureAndRestart(t *testing.T) {
	t.Parallel()
	s := newStage(t)
	out := &collector{failsIn: 3}
	s.openStream(out)
	s.change(5)
	_, err := s.shipper.ship(s.Machine.View())
	require.ErrorIs(t, err, syscall.EPIPE)
	s.openStream(out)
	s.ship()
	require.NoError(t, os.WriteFile(s.path(), out.Bytes(), 0o600))
	s.requireAll(1, s.path())
}

func TestUnreadStreamIsReportedAndDoesNotPreventStop(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		s := newStage(t)
		unread, out := io.Pipe()
		defer unread.Close()
		s.openStream(out)
		s.change(1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.NoError(t, s.shipper.Run(ctx))
		require.False(t, s.shipper.Check().OK)
		require.Positive(t, s.shipper.Lag())
	})
}
