package logqueue

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestUnreadPipeDropsLinesAndReportsThem(t *testing.T) {
	t.Parallel()
	r, w, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { _ = r.Close(); _ = w.Close() })
	q := New(w, JSON(slog.LevelError))
	log := q.Logger()
	const total = 5000
	for i := range total {
		log.Error("line", "number", i, "text", strings.Repeat("x", 1000))
	}
	require.Positive(t, q.Dropped())

	lines := bufio.NewScanner(r)
	next := 0
	reported := 0
	for next < total && lines.Scan() {
		var line struct{ Number, Count int }
		require.NoError(t, json.Unmarshal(lines.Bytes(), &line))
		if line.Count > 0 {
			next += line.Count
			reported += line.Count
			continue
		}
		require.Equal(t, next, line.Number, "each line is either written in order or reported")
		next++
	}
	require.Equal(t, total, next)
	require.EqualValues(t, q.Dropped(), reported)
}

func TestWaitsForBlockedOutputAreBounded(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		r, w := io.Pipe()
		defer r.Close()
		q := New(w, Text(slog.LevelInfo))
		log := q.Logger().With("part", "raft")
		began := time.Now()
		log.Warn("warning")
		require.Zero(t, time.Since(began))
		for range 100 {
			log.Error("error")
		}
		require.Equal(t, errorWait, time.Since(began), "only the first error waits")
		q.Flush()
		require.Equal(t, errorWait+flushWait, time.Since(began))
	})
}

// disk is an output that takes a millisecond for each line, and fails while it is full.
type disk struct {
	text bytes.Buffer
	full bool
}

func (d *disk) Write(line []byte) (int, error) {
	<-time.After(time.Millisecond)
	if d.full {
		return 0, syscall.ENOSPC
	}
	return d.text.Write(line)
}

func TestErrorIsWrittenBeforeTheCallReturns(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		out := new(disk)
		log := New(out, Text(slog.LevelInfo)).Logger()
		log.Info("first")
		log.WithGroup("raft").Error("last words")
		require.Regexp(t, `(?s)first.*last words`, out.text.String())
	})
}

func TestFailedWritesAreReported(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		out := &disk{full: true}
		q := New(out, Text(slog.LevelInfo))
		q.Logger().Info("lost")
		q.Logger().Info("lost")
		q.Flush()
		out.full = false
		q.Logger().Info("written")
		q.Flush()
		require.Regexp(t, `(?s)written.*log lines dropped.* count=2\n$`, out.text.String())
		require.EqualValues(t, 2, q.Dropped())
	})
}
