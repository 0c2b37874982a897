package pqcache

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// After a round that left caches missing, the pause doubles from retryFirst to retryMax.
	retryFirst = 250 * time.Millisecond
	retryMax   = 30 * time.Second
	// rescanEvery is the time within which a deleted file is noticed.
	rescanEvery = time.Minute
	// roundLimit ends a long round, so that new caches without a majority go first again.
	roundLimit = time.Minute
	// After looking for its files, a member rests for scanRest times as long, and at least minRest.
	scanRest = 10
	minRest  = 50 * time.Millisecond
	// backupRetry is the pause after the destination of backups could not give a cache.
	backupRetry = 5 * time.Minute
)

// repairer fetches what the member lacks, one cache at a time.
type repairer struct {
	*Store

	// askBackupsAt is when the destination of backups may be asked again.
	askBackupsAt time.Time
}

func (r *repairer) run(ctx context.Context) {
	retry := sleep.Backoff(retryFirst, retryMax)
	for ctx.Err() == nil {
		began := time.Now()
		isCurrent := r.cfg.IsCurrent == nil || r.cfg.IsCurrent()
		view := r.cfg.Node.View()
		missing := slices.DeleteFunc(slices.Collect(Files(view)), r.claim)
		if isCurrent {
			r.removeUnclaimed(missing)
		}
		rest := max(minRest, scanRest*time.Since(began))
		pause := rescanEvery
		left, fetched := r.round(ctx, view, missing)
		if fetched > 0 || left == 0 {
			r.askBackupsAt = time.Time{}
			retry.Reset()
		}
		if left > 0 {
			pause = retry.NextBackOff()
		}
		_ = sleep.For(ctx, min(rest, rescanEvery))
		await(ctx, view, r.wake, pause)
		if view.WatchPQKeys().Happened() {
			r.askBackupsAt = time.Time{}
			retry.Reset()
		}
	}
}

// round fetches missing caches, and reports those that stay missing.
func (r *repairer) round(ctx context.Context, view *fsm.View, missing []File) (left, fetched int) {
	//nolint:gosec // the order only spreads the load
	rand.Shuffle(len(missing), func(i, j int) { missing[i], missing[j] = missing[j], missing[i] })
	located := r.locate(ctx, missing, false)
	slices.SortStableFunc(located, func(a, b Copies) int { return a.Members - b.Members })
	r.publish(view, located)
	end := time.Now().Add(roundLimit)
	mayAskBackups := r.cfg.Backups != nil && !time.Now().Before(r.askBackupsAt)
	failed := make(map[string]error)
	var problem error
	located = slices.DeleteFunc(located, func(c Copies) bool {
		began := time.Now()
		if ctx.Err() != nil || began.After(end) || errors.Is(problem, ErrNoRoom) {
			return false
		}
		err := r.fetch(ctx, c.File, c.holders, failed)
		if errors.Is(err, ErrMissing) && mayAskBackups && IsNeeded(view, c.Key) {
			err = r.fetchFromBackups(ctx, c.File, failed)
			if err != nil {
				r.askBackupsAt = time.Now().Add(backupRetry)
			}
		}
		if err != nil {
			if !errors.Is(err, ErrMissing) {
				problem = err
			}
			return false
		}
		// Raft and the signer get the disk and the link for at least half of the time.
		_ = sleep.For(ctx, time.Since(began))
		return true
	})
	if ctx.Err() == nil {
		r.publish(view, located)
		r.publishProblem(problem)
	}
	fetched = len(missing) - len(located)
	if fetched > 0 {
		r.log.Info("caches of post-quantum keys fetched", "caches", fetched, "missing", len(located))
	}
	return len(located), fetched
}

func (r *repairer) publish(view *fsm.View, missing []Copies) {
	var found Report
	for _, c := range missing {
		if !IsNeeded(view, c.Key) {
			continue
		}
		found.Missing++
		found.MissingBytes += c.Bytes
		if !c.HasMajority {
			found.WithoutMajority++
		}
		if c.Members > 0 {
			continue
		}
		found.Lost++
		onChain := fsm.PQRequestOnChain(view.PQValidator(c.Key.GetPubkey()))
		isRequested := c.Key.GetRequested() || bytes.HasPrefix(onChain.GetPublicKey(), c.Key.GetParameter())
		if isRequested {
			found.LostRequested++
		}
		// The lowest key is the example, so that it does not change with each round.
		isFirst := found.Lost == 1 || (isRequested && found.LostRequested == 1)
		isLower := (isRequested || found.LostRequested == 0) && bytes.Compare(c.Key.GetPubkey(), found.LostExample) < 0
		if isFirst || isLower {
			found.LostExample = c.Key.GetPubkey()
		}
	}
	r.update(func(old *Report) {
		found.Problem, found.Damaged = old.Problem, old.Damaged
		found.Unsaved, found.BackupProblem = old.Unsaved, old.BackupProblem
		*old = found
	})
}

func (r *repairer) publishProblem(problem error) {
	text := ""
	if problem != nil {
		text = problem.Error()
	}
	if text != "" && r.Report().Problem == "" {
		r.log.Warn("cannot fetch caches of post-quantum keys", "error", problem)
	}
	r.update(func(report *Report) { report.Problem = text })
}
