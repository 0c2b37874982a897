package auditlog

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestRecordsAreWrittenOnceInOrder(t *testing.T) {
	t.Parallel()
	s := newStage(t)
	s.change(2*batchRecords + 7)
	s.ship()
	s.requireAll(1, s.path())
	info, err := os.Stat(s.path())
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
	s.change(1)
	s.open()
	s.ship()
	s.ship()
	s.requireAll(1, s.path())
	require.True(t, s.shipper.Check().OK)
	require.Zero(t, s.shipper.Lag())
}

// TestIncompleteLinesAreRemoved truncates the file at every byte of its last two lines.
func TestIncompleteLinesAreRemoved(t *testing.T) {
	t.Parallel()
	s := newStage(t)
	s.change(3)
	s.ship()
	whole, err := os.ReadFile(s.path())
	require.NoError(t, err)
	for cut := len(whole); cut > len(whole)-700 && cut >= 0; cut-- {
		require.NoError(t, os.WriteFile(s.path(), whole[:cut], 0o600))
		s.open()
		s.ship()
		after, err := os.ReadFile(s.path())
		require.NoError(t, err)
		if cut > bytes.IndexByte(whole, '\n') {
			require.Equal(t, whole, after, "cut at %d", cut)
		}
	}
	first := bytes.IndexByte(whole, '\n') + 1
	zeros := append(bytes.Clone(whole[:first]), make([]byte, 300)...)
	for _, damage := range [][]byte{
		zeros, append(bytes.Clone(zeros), '\n'), append(bytes.Clone(whole[:first+9]), zeros[first:]...),
	} {
		require.NoError(t, os.WriteFile(s.path(), damage, 0o600))
		s.open()
		s.ship()
		after, err := os.ReadFile(s.path())
		require.NoError(t, err)
		require.Equal(t, whole, after, "a power cut left zeros")
	}
}

// A wrong path in --audit-file damages no file.
func TestForeignFilesAreNotChanged(t *testing.T) {
	t.Parallel()
	s := newStage(t)
	for name, content := range map[string]string{
		"text": "hello\n", "no end": "hello", "json": `{"a":1}` + "\n", "begins alike": `{"seq":1}` + "\n",
		"long": string(bytes.Repeat([]byte("x"), 3*audit.MaxLine)), "blank": "\n",
	} {
		cfg := s.config()
		cfg.Path = filepath.Join(s.dir, "foreign")
		require.NoError(t, os.WriteFile(cfg.Path, []byte(content), 0o600))
		_, err := Open(cfg)
		require.ErrorIs(t, err, ErrForeignFile, name)
		after, err := os.ReadFile(cfg.Path)
		require.NoError(t, err)
		require.Equal(t, content, string(after), name)
	}
	cfg := s.config()
	cfg.Path = filepath.Join(s.dir, "pipe")
	require.NoError(t, unix.Mkfifo(cfg.Path, 0o600))
	_, err := Open(cfg)
	require.ErrorIs(t, err, ErrForeignFile)
	cfg.Path = filepath.Join(s.dir, "no", "folder")
	_, err = Open(cfg)
	require.ErrorIs(t, err, os.ErrNotExist)
	_, err = Open(s.config())
	require.ErrorIs(t, err, ErrInUse)
}

func TestFileRotationLosesNoRecord(t *testing.T) {
	t.Parallel()
	s := newStage(t)
	s.change(3)
	s.ship()
	old := s.path() + ".1"
	require.NoError(t, os.Rename(s.path(), old))
	s.change(2)
	s.ship()
	s.requireAll(1, old, s.path())

	older := s.path() + ".2" // rotated away while the node was stopped
	require.NoError(t, os.Rename(s.path(), older))
	s.change(2)
	s.open()
	s.ship()
	s.requireAll(1, old, older, s.path())

	kept, err := os.ReadFile(s.path()) // copytruncate
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(s.path()+".3", kept, 0o600))
	require.NoError(t, os.Truncate(s.path(), 0))
	s.change(2)
	s.ship()
	s.requireAll(1, old, older, s.path()+".3", s.path())
}

func TestGapsAreReported(t *testing.T) {
	t.Parallel()
	s := newStage(t)
	s.change(2)
	s.ship()
	s.restore(9, 5) // a snapshot of a state that has only the last five records
	s.change(1)
	s.ship()
	lines := s.lines(s.path())
	gap := lines[3].Gap
	require.NotNil(t, gap)
	require.Equal(t, []uint64{4, 8}, []uint64{gap.First, gap.Last}, "%+v", gap)
	require.Equal(t, s.Machine.View().AuditAnchor().Hash, gap.Anchor)
	require.InDelta(t, 5, testutil.ToFloat64(s.shipper.metrics.missed), 0)
	chain := audit.NewChain(audit.Head{Seq: gap.Last, Hash: gap.Anchor})
	for _, l := range lines[4:] {
		require.NoError(t, chain.Next(*l.Record))
	}
	require.Equal(t, s.Machine.View().AuditHead(), chain.Head())
}

// After a restore, the same numbers belong to other records. The file contains a note about it, and
// all records of the state.
func TestFileNotesARestore(t *testing.T) {
	t.Parallel()
	s := newStage(t)
	s.change(5)
	s.ship()
	s.State = newStage(t).State
	s.spare = 100
	s.change(2)
	s.ship()
	require.Len(t, s.lines(s.path()), 6, "shorter than the file: nothing is known yet")
	require.Contains(t, s.shipper.Check().Detail, "this node has applied records up to 3")
	s.change(4)
	s.ship()
	lines := s.lines(s.path())
	require.Contains(t, lines[6].Gap.Reason, "history replaced")
	require.EqualValues(t, 1, lines[7].Record.Seq)
	require.EqualValues(t, 7, lines[len(lines)-1].Record.Seq)
}

func TestWriteThatHangsIsReportedAndCaughtUp(t *testing.T) {
	t.Parallel()
	s := newStage(t)
	s.shipper.hangsAfter = time.Millisecond
	// The shipper blocks when it saves its position, because opening a named pipe waits for a
	// reader.
	pipe := s.config().StateFile + atomicfile.Suffix
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	require.NoError(t, os.Link(pipe, pipe+".kept"))
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = s.shipper.Run(ctx) })
	require.Eventually(t, func() bool {
		return strings.Contains(s.shipper.Check().Detail, "record 1: the file system has not responded")
	}, time.Minute, time.Millisecond)
	require.False(t, s.shipper.Check().OK)
	s.change(3)
	require.EqualValues(t, 3, s.shipper.Lag())

	require.NoError(t, os.Remove(pipe))
	reader, err := os.OpenFile(pipe+".kept", os.O_RDWR, 0)
	require.NoError(t, err)
	defer reader.Close()
	require.Eventually(t, func() bool { return s.shipper.Lag() == 0 && s.shipper.Check().OK },
		time.Minute, time.Millisecond)
	stop()
	running.Wait()
	s.requireAll(1, s.path())
}

// TestRecoveryAfterAMissingFolder removes the file's folder and creates it again.
func TestRecoveryAfterAMissingFolder(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		s := newStage(t)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { require.NoError(t, s.shipper.Run(ctx)) })
		settle := func(d time.Duration) {
			_ = sleep.For(ctx, d) // fake time
			synctest.Wait()
		}
		s.change(2)
		settle(2 * batchDelay)
		s.requireAll(1, s.path())
		away := s.dir + ".away"
		require.NoError(t, os.Rename(s.dir, away))
		s.change(2)
		settle(2 * batchDelay)
		check := s.shipper.Check()
		require.False(t, check.OK)
		require.Contains(t, check.Detail, "not written since record 3: ")
		require.EqualValues(t, 2, s.shipper.Lag())
		require.NoError(t, os.Rename(away, s.dir))
		settle(2 * maxRetry)
		require.True(t, s.shipper.Check().OK)
		s.requireAll(1, s.path())
		stop()
		running.Wait()
	})
}

// TestRecordsAfterARestoreAreWrittenOnce: the records of a restored history are written
// immediately, although their numbers are lower, and only once, even if the node restarts.
func TestRecordsAfterARestoreAreWrittenOnce(t *testing.T) {
	t.Parallel()
	s := newStage(t)
	s.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: 1}))
	var data bytes.Buffer
	view := s.Machine.View()
	_, err := view.WriteTo(&data)
	require.NoError(t, err)
	s.change(50)
	s.ship()
	before := len(s.lines(s.path()))
	sum := sha256.Sum256(data.Bytes())
	s.Must(fsmpb.NewCommand(&fsmpb.StageRestore{RestoreId: "r", Data: data.Bytes()}))
	s.Must(fsmpb.NewCommand(&fsmpb.FinishRestore{
		RestoreId: "r", Sha256: sum[:], Index: view.Meta().GetAppliedIndex(), ClusterId: "c",
	}))
	s.ship()
	lines := s.lines(s.path())
	require.Equal(t, "restore.stage", lines[before].Record.Action, "the last record of the discarded log")
	before++
	require.Contains(t, lines[before].Gap.Reason, "history replaced by restore 1")
	require.EqualValues(t, 1, lines[before+1].Record.Seq)
	require.Equal(t, "restore.finish", lines[len(lines)-1].Record.Action)
	s.open()
	s.Must(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "n"}))
	s.ship()
	require.Len(t, s.lines(s.path()), len(lines)+1, "said once")
}

// backUp returns a function that restores the present state.
func (s *stage) backUp() (restore func()) {
	s.Helper()
	s.RaiseFeatureLevel()
	var data bytes.Buffer
	view := s.Machine.View()
	_, err := view.WriteTo(&data)
	require.NoError(s, err)
	sum := sha256.Sum256(data.Bytes())
	return func() {
		id := fmt.Sprint("r", s.spare)
		s.Must(fsmpb.NewCommand(&fsmpb.StageRestore{RestoreId: id, Data: data.Bytes()}))
		s.Must(fsmpb.NewCommand(&fsmpb.FinishRestore{
			RestoreId: id, Sha256: sum[:], Index: view.Meta().GetAppliedIndex(), ClusterId: "c",
		}))
		s.Begin()
	}
}

// requireDiscardedLogs requires that the lines have each log that a restore has discarded, up to
// its last record.
func (s *stage) requireDiscardedLogs(restores int) {
	s.Helper()
	var ends, discarded []string
	var last audit.Head
	for _, l := range s.lines(s.path()) {
		if l.Gap != nil {
			ends = append(ends, last.String())
		} else if restore, ok := audit.ParseRestore(l.Record.Detail); ok {
			discarded = append(discarded, restore.ReplacedHead.String())
		}
		last = headOf(l)
	}
	require.Len(s, discarded, restores)
	require.Equal(s, discarded, ends)
}

func TestDiscardedLogIsWrittenFirst(t *testing.T) {
	t.Parallel()
	t.Run("two restores before a write", func(t *testing.T) {
		t.Parallel()
		s := newStage(t)
		restore := s.backUp()
		s.ship()
		for range 2 {
			s.change(batchRecords + 1)
			restore()
		}
		s.ship()
		s.requireDiscardedLogs(2)
	})
	t.Run("reader that hangs", func(t *testing.T) {
		t.Parallel()
		timetest.Run(t, func(t *testing.T) {
			s := newStage(t)
			unread, out := io.Pipe()
			s.openStream(out)
			restore := s.backUp()
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			running.Go(func() { _ = s.shipper.Run(ctx); _ = out.Close() })
			synctest.Wait()
			s.change(3)
			restore()
			time.AfterFunc(time.Minute, stop)
			text, err := io.ReadAll(unread)
			running.Wait()
			require.NoError(t, errors.Join(err, os.WriteFile(s.path(), text, 0o600)))
			s.requireDiscardedLogs(1)
		})
	})
	t.Run("node that stops", func(t *testing.T) {
		t.Parallel()
		s := newStage(t)
		restore := s.backUp()
		s.change(3)
		restore()
		ctx, stop := context.WithCancel(t.Context())
		stop()
		require.NoError(t, s.shipper.Run(ctx))
		s.open()
		s.ship()
		s.requireDiscardedLogs(1)
	})
}

func TestReplayedRestoreRepeatsNoDiscardedLog(t *testing.T) {
	t.Parallel()
	live := func(s *stage, afterChanges func()) {
		restore := s.backUp()
		s.change(20)
		afterChanges()
		restore()
		s.ship()
	}
	s := newStage(t)
	live(s, s.ship)
	want := s.lines(s.path())
	s.State = fsmtest.New("c")
	s.spare = 0
	s.open()
	live(s, s.ship)
	require.Len(t, s.lines(s.path()), len(want))
}
