package pqcache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/backup/schedule"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// savePoll is how often a member checks whether it leads, and whether the keys have changed.
	savePoll = time.Second
	// saveRetry is the pause after a failure, and saveTimeout limits each step at the destination.
	saveRetry   = time.Minute
	saveTimeout = 10 * time.Minute
)

// keepSaved copies each cache to the destination of scheduled backups as soon as the state lists
// it. It runs apart from the schedule, so that hours of copying delay no backup. It looks again at
// the backups' interval, because a bucket's own rules may delete old objects.
func (s *Store) keepSaved(ctx context.Context) {
	var changes fsm.Changes
	var due, earliest time.Time
	for sleep.For(ctx, savePoll) == nil {
		now := time.Now()
		switch {
		case !s.cfg.Node.Status().IsLeader:
			due = time.Time{}
			s.update(func(r *Report) { r.Unsaved, r.BackupProblem = 0, "" })
			continue
		case now.Before(earliest), now.Before(due) && !changes.Happened():
			continue
		}
		view := s.cfg.Node.View()
		changes, due = view.WatchPQKeys(), now.Add(s.cfg.BackupEvery)
		unsaved, err := s.listUnsaved(ctx, view)
		earliest = time.Now().Add(min(scanRest*time.Since(now), saveRetry))
		if err == nil {
			err = s.saveAll(ctx, view, unsaved)
		}
		problem := ""
		if err != nil && ctx.Err() == nil {
			problem = err.Error()
			due = time.Now().Add(saveRetry)
			s.log.Error("cannot copy caches to the backups", "to", s.cfg.Backups.String(), "error", err)
		}
		s.update(func(r *Report) { r.BackupProblem = problem })
	}
}

func (s *Store) listUnsaved(ctx context.Context, view *fsm.View) ([]File, error) {
	files := slices.Collect(Files(view))
	if len(files) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	entries, err := s.cfg.Backups.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", s.cfg.Backups, err)
	}
	lengths := make(map[string]int64, len(entries))
	for _, e := range entries {
		lengths[e.Name] = e.Bytes
	}
	return slices.DeleteFunc(files, func(f File) bool { return lengths[f.Name()] == f.Bytes }), nil
}

// saveAll goes on after a cache that is missing, but not after a failure of the destination.
func (s *Store) saveAll(ctx context.Context, view *fsm.View, unsaved []File) (failure error) {
	left := 0
	for _, f := range unsaved {
		if IsNeeded(view, f.Key) {
			left++
		}
	}
	s.update(func(r *Report) { r.Unsaved = left })
	for _, f := range unsaved {
		if !s.cfg.Node.Status().IsLeader {
			return nil
		}
		began := time.Now()
		err := s.save(ctx, f)
		switch {
		case err != nil && !errors.Is(err, ErrMissing):
			return err
		case !IsNeeded(view, f.Key):
		case err != nil:
			failure = err
		default:
			s.update(func(r *Report) { r.Unsaved-- })
		}
		_ = sleep.For(ctx, time.Since(began))
	}
	return failure
}

// save copies a cache, and reads it back.
func (s *Store) save(ctx context.Context, f File) error {
	if !s.has(f) {
		// The repairs fetch it if they can, and ask the members for all missing caches at once.
		return fmt.Errorf("%w: the leader does not have %s", ErrMissing, f)
	}
	content, err := s.Open(ctx, f)
	if err != nil {
		return err
	}
	defer content.Close()
	limited, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	if err := s.cfg.Backups.Put(limited, f.Name(), readerContent{content}); err != nil {
		return fmt.Errorf("write %s to %s: %w", f.Name(), s.cfg.Backups, err)
	}
	saved := schedule.ReadFile(limited, s.cfg.Backups, f.Name(), stallTimeout)
	defer saved.Close()
	err = f.copy(io.Discard, saved)
	if errors.Is(err, leanxmss.ErrCache) {
		err = errors.Join(schedule.ErrNotAsWritten, s.cfg.Backups.Remove(limited, f.Name()))
	}
	if err != nil {
		return fmt.Errorf("read %s back from %s: %w", f.Name(), s.cfg.Backups, err)
	}
	return nil
}

type readerContent struct{ in io.Reader }

// WriteTo implements io.WriterTo.
func (c readerContent) WriteTo(w io.Writer) (int64, error) { return io.Copy(w, c.in) }

// fetchFromBackups is the last resort, and so completes the restore of a stored backup. Like
// [Store.fetch], it notes in failed that the destination is broken.
func (s *Store) fetchFromBackups(ctx context.Context, f File, failed map[string]error) error {
	destination := s.cfg.Backups.String()
	if err := failed[destination]; err != nil {
		return err
	}
	saved := schedule.ReadFile(ctx, s.cfg.Backups, f.Name(), stallTimeout)
	defer saved.Close()
	err := s.put(f, saved)
	switch {
	case errors.Is(err, schedule.ErrMissing):
		return missingError(f)
	case errors.Is(err, leanxmss.ErrCache):
		return fmt.Errorf("%s in %s: %w", f.Name(), destination, err)
	case err != nil:
		failed[destination] = err
	}
	return err
}
