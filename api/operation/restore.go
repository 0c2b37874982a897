package operation

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/backup/create"
	"github.com/keysteward/keysteward/node/backup/restore"
	"github.com/keysteward/keysteward/node/backup/schedule"
	"github.com/keysteward/keysteward/node/seal"
)

// restoreTimeout is how long a restore may take after the last byte of the backup has been
// received.
const restoreTimeout = time.Hour

// restoreUpload restores the backup in the body of the request.
func (s *Service) restoreUpload(c *httpserver.Call) (httpserver.Answer, error) {
	contentType := c.Request().Header.Get("Content-Type")
	if media, _, err := mime.ParseMediaType(contentType); err != nil || media != backup.MediaType {
		p := problem.New(problem.UnsupportedMedia, "expected Content-Type: %s", backup.MediaType)
		p.Field = "Content-Type"
		return httpserver.Answer{}, p
	}
	return s.restoreFrom(c, c.BodyStream())
}

// restoreStored restores a backup from the destination of the scheduled backups.
func (s *Service) restoreStored(c *httpserver.Call) (httpserver.Answer, error) {
	if s.cfg.Backups == nil {
		return httpserver.Answer{}, problem.New(problem.NotFound,
			"the leader has no bucket or folder with backups: start the servers with --backup-to and --backup-every")
	}
	_ = http.NewResponseController(c.Response()).SetReadDeadline(time.Time{})
	in := schedule.Read(c.Context(), s.cfg.Backups().Store, c.Param("name"), stallTimeout)
	defer func() { _ = in.Close() }()
	return s.restoreFrom(c, in)
}

// restoreFrom restores a backup from the given reader. It changes nothing until the whole backup
// has been received and checked.
func (s *Service) restoreFrom(c *httpserver.Call, in io.Reader) (httpserver.Answer, error) {
	force, badForce := c.Flag("forceOlder")
	dryRun, badDryRun := c.Flag("dryRun")
	keep, badKeep := c.Flag("keepRemovedKeks")
	if err := cmp.Or(badForce, badDryRun, badKeep); err != nil {
		return httpserver.Answer{}, err
	}
	options := restore.Options{Replace: c.Query.Get("replaceCluster"), Force: force, KeepRemovedKEKs: keep}
	if s.cfg.Restorer == nil {
		return httpserver.Answer{}, problem.New(problem.Internal, "this node cannot restore backups")
	}
	file, err := s.cfg.Restorer.Receive(c.Context(), s.cfg.Seal, in)
	deadlines := http.NewResponseController(c.Response())
	_ = deadlines.SetWriteDeadline(time.Now().Add(restoreTimeout))
	if err != nil {
		return httpserver.Answer{}, restoreProblem(err)
	}
	defer func() { _ = file.Close() }()
	_ = deadlines.SetReadDeadline(time.Time{})
	// The checks below decide whether the present state may be discarded, so that state must be up
	// to date.
	if err := c.Barrier(); err != nil {
		return httpserver.Answer{}, err
	}
	before := c.Node().View().Meta()
	if err := file.Check(c.Node().View(), options); err != nil {
		return httpserver.Answer{}, restoreProblem(err)
	}
	file.AwaitLevel(c.Context(), c.Node().View)
	running := c.Node().View()
	restored, err := file.Foresee(running, options)
	if err != nil {
		return httpserver.Answer{}, restoreProblem(err)
	}
	answer := restoredBackupOf(file, before, restored)
	answer.DiscardedAccountSeeds = optionalKeys(slices.Collect(running.DiscardedSeeds(restored)))
	answer.Changes = new(restoreChanges(running, restored))
	answer.SubmittedExits = submittedExits(running, restored)
	if dryRun {
		return httpserver.OK(answer), nil
	}
	done, err := file.Restore(c.Context(), c.Node(),
		restore.Requester{Caller: c.Caller.Proto(), RequestID: c.RequestID()}, options)
	if err != nil {
		return httpserver.Answer{}, restoreProblem(err)
	}
	answer.Number = httpserver.Int(done.Number)
	return httpserver.OK(answer), nil
}

func restoredBackupOf(file *restore.File, replaced *fsmpb.Meta, restored *fsm.View) wire.RestoredBackup {
	m := file.Manifest
	w := wire.RestoredBackup{
		ClusterID: m.ClusterID, Index: httpserver.Int(m.Index), MadeAt: m.MadeAt, DiscardedSeed: file.DiscardedSeed,
		ReplacedCluster: replaced.GetClusterId(), ReplacedIndex: httpserver.Int(replaced.GetAppliedIndex()),
	}
	needsKeystore := func(pubkey []byte) bool { return !restored.CanUnretire(restored.Key(pubkey)) }
	w.DiscardedImports = optionalKeys(file.DiscardedImports)
	w.RetiredAgain = optionalKeys(slices.DeleteFunc(slices.Clone(file.DiscardedImports), needsKeystore))
	w.HasCaches = create.CountPQKeys(restored) > 0
	w.ErasedKeys = optionalKeys(slices.Collect(restored.KeptErased()))
	return w
}

// optionalKeys returns nil if there are no keys.
func optionalKeys(pubkeys [][]byte) *[]string {
	if len(pubkeys) == 0 {
		return nil
	}
	names := make([]string, len(pubkeys))
	for i, pubkey := range pubkeys {
		names[i] = httpserver.Hex(pubkey)
	}
	return &names
}

// restoreProblem converts the known restore errors to problems. It returns other errors unchanged.
func restoreProblem(err error) error {
	var timeout interface{ Timeout() bool }
	for _, k := range []struct {
		is   error
		kind problem.Kind
		hint string // hint tells the caller what to do.
	}{
		{schedule.ErrMissing, problem.NotFound, ": see keysteward backup list"},
		{schedule.ErrRead, problem.UnreadableBackup, ": repair the destination, or restore a copy of the file"},
		{
			seal.ErrKeyVersion, problem.ForeignBackup,
			": enable that version of the key again in the key management service, or use a newer backup",
		},
		{backup.ErrNotABackup, problem.NotABackup, ""},
		{backup.ErrNewer, problem.NewerBackup, ": restore it with the version that created it, or a newer one"},
		{restore.ErrNewerState, problem.NewerBackup, ": restore it with the version that created it, or a newer one"},
		{backup.ErrTruncated, problem.DamagedBackup, ": use another backup"},
		{backup.ErrDamaged, problem.DamagedBackup, ": use another backup"},
		{
			backup.ErrForeign, problem.ForeignBackup,
			": add the key-encryption key of the backup's cluster to the servers with --seal",
		},
		{restore.ErrInvalidState, problem.DamagedBackup, ": use another backup"},
		{restore.ErrNoMemory, problem.NoMemory, ""},
		{
			restore.ErrOtherCluster, problem.OtherCluster,
			": to discard the state of this cluster, repeat with --replace-cluster ID (?replaceCluster=ID)",
		},
		{
			restore.ErrOlder, problem.OlderBackup,
			": to discard these changes, repeat with --force-older (?forceOlder=true)",
		},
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
		return problem.New(problem.OutcomeUnknown,
			"outcome unknown: the backup may have been restored; check GET /v1/restore before repeating")
	case errors.Is(err, node.ErrSealed):
		return err
	case errors.As(err, &timeout) && timeout.Timeout():
		return problem.New(problem.MalformedBody, "no data received for %s", stallTimeout)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return problem.New(problem.MalformedBody, "incomplete body")
	}
	return fmt.Errorf("restore: %w", err)
}
