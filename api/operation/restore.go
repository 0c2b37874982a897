package operation

import (
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/backup/restore"
)

// restoreTimeout is how long a restore may take after the last byte of the backup has been received.
const restoreTimeout = time.Hour

// putSnapshot restores a backup. Nothing changes before the whole file is received and checked.
func (s *Service) putSnapshot(c *httpserver.Call) (httpserver.Answer, error) {
	if media, _, err := mime.ParseMediaType(c.Request().Header.Get("Content-Type")); err != nil || media != backup.MediaType {
		p := problem.New(problem.UnsupportedMedia, "expected Content-Type: %s", backup.MediaType)
		p.Field = "Content-Type"
		return httpserver.Answer{}, p
	}
	force, err := c.Flag("forceOlder")
	if err != nil {
		return httpserver.Answer{}, err
	}
	options := restore.Options{Replace: c.Query.Get("replaceCluster"), Force: force}
	if s.cfg.Restorer == nil {
		return httpserver.Answer{}, problem.New(problem.Internal, "this node cannot restore backups")
	}
	deadlines := http.NewResponseController(c.Response())
	file, err := s.cfg.Restorer.Receive(c.Context(), s.cfg.Seal, &deadlineReader{in: c.Request().Body, deadlines: deadlines})
	if err != nil {
		return httpserver.Answer{}, restoreProblem(err)
	}
	defer func() { _ = file.Close() }()
	_ = deadlines.SetReadDeadline(time.Time{})
	_ = deadlines.SetWriteDeadline(time.Now().Add(restoreTimeout))
	// The checks below decide whether the present state may be discarded, so that state must be up to date.
	if err := c.Barrier(); err != nil {
		return httpserver.Answer{}, err
	}
	before := c.Node().View().Meta()
	if err := file.Check(c.Node().View(), options); err != nil {
		return httpserver.Answer{}, restoreProblem(err)
	}
	file.AwaitLevel(c.Context(), c.Node().View)
	if err := file.Examine(c.Node().View()); err != nil {
		return httpserver.Answer{}, restoreProblem(err)
	}
	done, err := file.Restore(c.Context(), c.Node(), restore.Requester{Caller: c.Caller.Proto(), RequestID: c.RequestID()}, options)
	if err != nil {
		return httpserver.Answer{}, restoreProblem(err)
	}
	m := file.Manifest
	return httpserver.OK(wire.RestoredBackup{
		Number: httpserver.Int(done.Number), ClusterID: m.ClusterID, Index: httpserver.Int(m.Index), MadeAt: m.MadeAt,
		ReplacedCluster: before.GetClusterId(), ReplacedIndex: httpserver.Int(before.GetAppliedIndex()),
	}), nil
}

// restoreProblem converts the known restore errors to problems. It returns other errors unchanged.
func restoreProblem(err error) error {
	var timeout interface{ Timeout() bool }
	for _, k := range []struct {
		is   error
		kind problem.Kind
		hint string // hint tells the caller what to do.
	}{
		{backup.ErrNotABackup, problem.NotABackup, ""},
		{backup.ErrNewer, problem.NewerBackup, ": restore it with the version that created it, or a newer one"},
		{restore.ErrNewerState, problem.NewerBackup, ": restore it with the version that created it, or a newer one"},
		{backup.ErrTruncated, problem.DamagedBackup, ": use another backup"},
		{backup.ErrDamaged, problem.DamagedBackup, ": use another backup"},
		{backup.ErrForeign, problem.ForeignBackup, ": add the key-encryption key of the backup's cluster to the servers with --seal"},
		{restore.ErrInvalidState, problem.DamagedBackup, ": use another backup"},
		{restore.ErrNoMemory, problem.NoMemory, ""},
		{
			restore.ErrOtherCluster, problem.OtherCluster,
			": to discard the state of this cluster, repeat with --replace-cluster ID (?replaceCluster=ID)",
		},
		{restore.ErrOlder, problem.OlderBackup, ": to discard these changes, repeat with --force-older (?forceOlder=true)"},
		{restore.ErrNoSpace, problem.NoSpace, ""},
		{restore.ErrTooLarge, problem.BodyTooLarge, ""},
		{restore.ErrStaging, problem.NoLeader, ": the state is unchanged"},
		{restore.ErrBusy, problem.RestoreUnderWay, ""},
	} {
		if errors.Is(err, k.is) {
			return problem.New(k.kind, "%s%s", err, k.hint)
		}
	}
	switch {
	case errors.Is(err, node.ErrUnknownOutcome):
		return problem.New(problem.OutcomeUnknown, "outcome unknown: the backup may have been restored; check GET /v1/restore before repeating")
	case errors.Is(err, node.ErrSealed):
		return err
	case errors.As(err, &timeout) && timeout.Timeout():
		return problem.New(problem.MalformedBody, "no data received for %s", stallTimeout)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return problem.New(problem.MalformedBody, "incomplete body")
	}
	return fmt.Errorf("restore: %w", err)
}

// deadlineReader extends the read deadline with each read.
type deadlineReader struct {
	in        io.Reader
	deadlines *http.ResponseController
}

// Read implements io.Reader.
func (p *deadlineReader) Read(b []byte) (int, error) {
	_ = p.deadlines.SetReadDeadline(time.Now().Add(stallTimeout))
	return p.in.Read(b)
}
