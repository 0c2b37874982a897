package restore

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/seal"
)

// Tests stop a leader at these points of a restore.
const (
	// PointPartStaged is reached after each part has been staged.
	PointPartStaged failpoint.Name = "restore-part-staged"
	// PointAllStaged is reached when all parts are staged and the state is still unchanged.
	PointAllStaged failpoint.Name = "restore-all-staged"
	// PointFinished is reached after the last command was proposed, before the caller learns the
	// result.
	PointFinished failpoint.Name = "restore-finished"
)

// Proposer proposes commands on the leader.
type Proposer interface {
	// View returns the applied state.
	View() *fsm.View
	// Propose replicates and applies a command; see [node.Node.Propose].
	Propose(ctx context.Context, cmd *fsmpb.Command) (any, error)
}

const (
	// partTries is the maximum number of times that one part of the backup is proposed. A part is
	// proposed again only if the outcome is unknown.
	partTries = 5
	// finishTimeout is the timeout of the command that completes a restore. It is long because
	// every member decodes the whole state.
	finishTimeout = 10 * time.Minute
	// awaitTimeout limits how long to wait for the outcome of the command that completes a restore.
	awaitTimeout = time.Minute
	// abandonTimeout bounds the removal of staged parts.
	abandonTimeout = 10 * time.Second
	// logEvery is the time between two log lines about the progress.
	logEvery = 5 * time.Second
)

// Done is the result of a restore.
type Done struct {
	// Number counts the restores of this cluster, starting at 1.
	Number uint64
}

var errNotExamined = errors.New("state in the backup was not checked")

// Requester identifies the caller and the request behind a restore, for the audit record.
type Requester struct {
	Caller    *fsmpb.Caller
	RequestID string
}

// Restore stages the backup and replaces the state. If the error wraps [node.ErrUnknownOutcome],
// the state may have been replaced. After any other error the state is unchanged. Each call starts
// a new restore.
func (f *File) Restore(ctx context.Context, p Proposer, requester Requester, opts Options) (Done, error) {
	if !f.examined {
		return Done{}, errNotExamined
	}
	id := backup.NewFileID()
	log := f.restorer.Logger.With("restore", id, "file", f.Manifest.FileID)
	log.Warn("restoring backup",
		"cluster", f.Manifest.ClusterID, "index", f.Manifest.Index, "madeAt", f.Manifest.MadeAt,
		"bytes", f.Trailer.Bytes, "caller", requester.Caller.GetName(), "replaces", opts.Replace, "force", opts.Force)
	command := func() *fsmpb.Command { return &fsmpb.Command{Caller: requester.Caller, RequestId: requester.RequestID} }
	if err := f.stage(ctx, p, command, id); err != nil {
		log.Error("restore failed: state unchanged", "error", err)
		f.abandon(ctx, p, command, id)
		return Done{}, err
	}
	number, err := f.finish(ctx, p, command, id, opts)
	switch {
	case errors.Is(err, node.ErrUnknownOutcome):
		log.Error("restore outcome unknown", "error", err)
		return Done{}, err
	case err != nil:
		log.Error("restore failed: state unchanged", "error", err)
		// Remove the staged parts, unless a leader change has already dropped them.
		if !errors.Is(err, errStagingDropped) {
			f.abandon(ctx, p, command, id)
		}
		return Done{}, err
	}
	log.Warn("backup restored: confirmation required", "number", number)
	return Done{Number: number}, nil
}

// stage uploads the backup's stream to the Raft log in parts. It authenticates the file again,
// because the file may have been corrupted on disk.
func (f *File) stage(ctx context.Context, p Proposer, command func() *fsmpb.Command, id string) error {
	h, err := f.rewind()
	if err != nil {
		return err
	}
	in, err := backup.NewReader(bufio.NewReaderSize(f.file, 1<<20), h, &f.key)
	if err != nil {
		return err
	}
	loggedAt := time.Now()
	sent := int64(0)
	for sequence := uint32(0); ; sequence++ {
		// Each part needs its own buffer, because the command keeps it.
		data := make([]byte, fsm.MaxStagePart)
		n, err := io.ReadFull(in, data)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
		cmd := command()
		cmd.Body = fsmpb.BodyOf(&fsmpb.StageRestore{RestoreId: id, Sequence: sequence, Data: data[:n]})
		switch err := proposeWithRetry(ctx, p, cmd, partTries); {
		case errors.Is(err, node.ErrUnknownOutcome):
			// Do not wrap ErrUnknownOutcome. Whether or not this part was staged, the state was not
			// replaced, so the restore is known to have failed.
			//nolint:errorlint // must not count as an unknown restore
			return fmt.Errorf("%w at part %d: %v", ErrStaging, sequence, err)
		case err != nil:
			return fmt.Errorf("stage part %d of the backup: %w", sequence, err)
		}
		failpoint.Reach(PointPartStaged)
		sent += int64(n)
		if time.Since(loggedAt) >= logEvery {
			loggedAt = time.Now()
			f.restorer.Logger.Info("staging backup", "restore", id, "bytes", sent, "of", f.Trailer.Bytes)
		}
	}
}

// proposeWithRetry proposes a part, and proposes it again while the outcome is unknown. That is
// safe because staging is idempotent.
func proposeWithRetry(ctx context.Context, p Proposer, cmd *fsmpb.Command, tries int) error {
	for {
		_, err := p.Propose(ctx, cmd)
		tries--
		if tries == 0 || ctx.Err() != nil || !errors.Is(err, node.ErrUnknownOutcome) {
			return err
		}
	}
}

// finish proposes the command that replaces the state, and returns the number of the restore. It
// continues after the caller's context has ended, so that the outcome becomes known.
func (f *File) finish(
	ctx context.Context, p Proposer, command func() *fsmpb.Command, id string, opts Options,
) (uint64, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	cmd := command()
	cmd.Body = fsmpb.BodyOf(f.command(p.View(), id, opts))
	before := p.View().Meta()
	failpoint.Reach(PointAllStaged)
	value, err := p.Propose(ctx, cmd)
	failpoint.Reach(PointFinished)
	if err != nil && !errors.Is(err, node.ErrUnknownOutcome) {
		return 0, fmt.Errorf("finish the restore: %w", err)
	}
	if number, ok := value.(fsm.Restored); ok && err == nil {
		return uint64(number), nil
	}
	return f.await(ctx, p, id, before, err)
}

// command returns the command that replaces the state of this view.
func (f *File) command(view *fsm.View, id string, opts Options) *fsmpb.FinishRestore {
	return &fsmpb.FinishRestore{
		RestoreId: id, Sha256: f.Trailer.SHA256, MadeWallMs: f.Manifest.MadeAt.UnixMilli(), Index: f.Manifest.Index,
		ClusterId: f.Manifest.ClusterID, Force: opts.Force, Replaces: opts.Replace,
		RemovedKeks: seal.RemovalsOf(view).Since(f.removals), KeepRemovedKeks: opts.KeepRemovedKEKs,
	}
}

// errStagingDropped means that the restore failed because of a leader change. A backup is uploaded
// (staged) to the Raft log in parts, and a leader change discards the parts uploaded so far.
var errStagingDropped = errors.New("the leader changed before the restore was complete")

// await polls the state to find out whether the command that completes the restore was applied. The
// argument before is the state's metadata at the time that command was proposed.
func (f *File) await(ctx context.Context, p Proposer, id string, before *fsmpb.Meta, proposeErr error) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		meta := p.View().Meta()
		switch r := meta.GetRestore(); {
		case r.GetId() == id:
			return r.GetNumber(), nil
		case r.GetNumber() == before.GetRestore().GetNumber() && before.GetStaging().GetRestoreId() == id &&
			meta.GetStaging().GetRestoreId() != id:
			return 0, fmt.Errorf("%w: %w", ErrStaging, errStagingDropped)
		}
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("finish the restore: %w", proposeErr)
		case <-tick.C:
		}
	}
}

// abandon removes staged parts. If that fails, the next restore replaces them.
func (f *File) abandon(ctx context.Context, p Proposer, command func() *fsmpb.Command, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
	defer cancel()
	cmd := command()
	cmd.Body = fsmpb.BodyOf(&fsmpb.AbandonRestore{RestoreId: id})
	if _, err := p.Propose(ctx, cmd); err != nil {
		f.restorer.Logger.Warn("cannot remove staged backup", "restore", id, "error", err)
	}
}
