package schedule

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/backup/create"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/sleep"
)

// Tests stop a leader at these points of a scheduled backup.
const (
	// PointWritten is reached when the file is written but not verified yet.
	PointWritten failpoint.Name = "backup-written"
	// PointProven is reached when the file is verified and old backups are not deleted yet.
	PointProven failpoint.Name = "backup-proven"
)

const (
	// MinEvery is the minimum interval.
	MinEvery = time.Minute

	// The delay after a failure doubles from retryFirst to retryMax.
	retryFirst = 30 * time.Second
	retryMax   = 30 * time.Minute
	// An attempt has a timeout, so that it is repeated if the destination hangs. The timeout is the
	// backup interval, limited to the range from shortestAttempt to longestAttempt.
	shortestAttempt = 10 * time.Minute
	longestAttempt  = 12 * time.Hour
	// removeTimeout bounds the removal of an invalid backup.
	removeTimeout = 10 * time.Second
	// emptyPoll is how often the schedule checks whether a new cluster has anything to back up.
	emptyPoll = 5 * time.Second
	// maxClockSkew is how far another node's clock may be ahead.
	maxClockSkew = time.Minute
)

// Config configures scheduled backups.
type Config struct {
	Store Store
	// Every is the interval, at least [MinEvery].
	Every time.Duration
	// Keep is the number of backups to keep; 0 keeps all.
	Keep int
	// Create prepares a backup of a state.
	Create func(view *fsm.View, now time.Time) (*create.Backup, error)
	// Logger and Metrics may be nil.
	Logger  *slog.Logger
	Metrics prometheus.Registerer
}

// ErrConfig is wrapped by errors about a [Config].
var ErrConfig = errors.New("invalid backup schedule")

// Schedule creates backups while its node leads.
type Schedule struct {
	cfg      Config
	log      *slog.Logger
	metrics  *metrics
	sessions chan leadership
	// unverified has the names of backups that failed verification after they were written. Only
	// the goroutine of Run uses it.
	unverified map[string]bool

	mu     sync.Mutex
	status Status
}

// leadership describes one leadership session of this node. Its context ends with the session.
type leadership struct {
	ctx  context.Context
	view func() *fsm.View
}

// Status describes the state of scheduled backups.
type Status struct {
	// Store is the destination of the backups, and can be passed to [Files]. The field To is the
	// destination's name.
	Store Store
	To    string
	Every time.Duration
	Keep  int
	// Next is when the next backup is due. It is zero while this node does not lead.
	Next time.Time
	// Last is the newest backup. Its name is empty if no backup is known.
	Last Entry
	// Ahead names a backup whose state is newer than the cluster's, which shows that the data
	// folders were rolled back. No backup is deleted while Ahead is set.
	Ahead string
	// Failures counts consecutive failed attempts. Code and Detail say why the last attempt failed.
	Failures     int
	Code, Detail string
}

// New checks the configuration and returns a schedule. Errors about the configuration wrap
// [ErrConfig].
func New(cfg Config) (*Schedule, error) {
	switch {
	case cfg.Store == nil, cfg.Create == nil:
		return nil, fmt.Errorf("%w: missing destination or source", ErrConfig)
	case cfg.Every < MinEvery:
		return nil, fmt.Errorf("%w: interval %v, must be at least %v", ErrConfig, cfg.Every, MinEvery)
	case cfg.Keep < 0:
		return nil, fmt.Errorf("%w: cannot keep %d backups", ErrConfig, cfg.Keep)
	}
	s := &Schedule{
		cfg:        cfg,
		log:        cfg.Logger,
		metrics:    newMetrics(),
		sessions:   make(chan leadership),
		unverified: make(map[string]bool),
		status:     Status{Store: cfg.Store, To: cfg.Store.String(), Every: cfg.Every, Keep: cfg.Keep},
	}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	s.metrics.every.Set(cfg.Every.Seconds())
	return s, s.metrics.register(cfg.Metrics)
}

// Status returns the status of this node's backups.
func (s *Schedule) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// Controller returns the controller that tells [Schedule.Run] when this node leads. The controller
// writes no backups itself, because a leadership session cannot end until its controllers return,
// and a write to a network folder can hang.
func (s *Schedule) Controller() node.Controller {
	return node.ControllerFunc("backups", func(ctx context.Context, session *node.Session) error {
		return s.announceSession(ctx, session.View)
	})
}

func (s *Schedule) announceSession(ctx context.Context, view func() *fsm.View) error {
	select {
	case s.sessions <- leadership{ctx, view}:
		<-ctx.Done()
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Run creates backups whenever this node leads, until the context ends; it then returns
// nil.
func (s *Schedule) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case session := <-s.sessions:
			working, cancel := context.WithCancel(session.ctx)
			stop := context.AfterFunc(ctx, cancel)
			s.runSession(working, session.view) //nolint:contextcheck // ends with the session and with ctx
			stop()
			cancel()
			s.metrics.empty.Set(0)
			s.updateStatus(func(st *Status) { st.Next = time.Time{} })
		}
	}
}

func (s *Schedule) runSession(ctx context.Context, view func() *fsm.View) {
	start := sessionStart{time.Now(), view().Meta().GetAppliedIndex()}
	retry := sleep.Backoff(retryFirst, retryMax)
	for ctx.Err() == nil {
		due, err := s.backUpIfDue(ctx, view(), start)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			pause := retry.NextBackOff()
			s.recordFailure(err, pause)
			due = time.Now().Add(pause)
		default:
			s.updateStatus(func(st *Status) {
				st.Failures = 0
				st.Code = ""
				st.Detail = ""
			})
			retry.Reset()
		}
		s.updateStatus(func(st *Status) { st.Next = due })
		timer, cancel := context.WithDeadline(ctx, due)
		<-timer.Done()
		cancel()
	}
}

// backUpIfDue creates a backup if one is due, and returns when the next backup is due.
func (s *Schedule) backUpIfDue(ctx context.Context, view *fsm.View, start sessionStart) (due time.Time, err error) {
	// Skip the backup while the cluster is new. Without a keyring, the cluster cannot authenticate
	// a backup. And if it replaces a cluster that was lost, a backup of its empty state would
	// become the newest one in the bucket.
	if view.Secret(fsm.SecretKeyring) == nil || view.IsEmpty() {
		s.metrics.empty.Set(1)
		return time.Now().Add(emptyPoll), nil
	}
	s.metrics.empty.Set(0)
	ctx, cancel := context.WithTimeout(ctx, min(max(s.cfg.Every, shortestAttempt), longestAttempt))
	defer cancel()
	lineage := backup.Lineage(view.Meta().GetClusterId(), backup.HistoryOf(view.Meta().GetRestore().GetId()))
	all, err := s.cfg.Store.List(ctx)
	if err != nil {
		return due, fmt.Errorf("list backups in %s: %w", s.cfg.Store, err)
	}
	all = slices.DeleteFunc(all, func(e Entry) bool { return s.unverified[e.Name] })
	s.checkRollback(ofLineage(all, lineage), start)
	now := time.Now()
	if last, ok := newest(ofLineage(all, lineage), now); ok {
		s.Learn(last)
		if due := last.MadeAt.Add(s.cfg.Every); due.After(now) {
			return due, nil
		}
	}
	created, err := s.createOne(ctx, view, now)
	if err != nil {
		return due, err
	}
	failpoint.Reach(PointProven)
	s.Learn(created)
	s.log.Info("backup created", "to", s.cfg.Store.String(), "name", created.Name, "bytes", created.Bytes,
		"took", time.Since(now).Round(time.Millisecond))
	s.prune(ctx, append(all, created), lineage, created.Name, now)
	return now.Add(s.cfg.Every), nil
}

// newest returns the most recent backup in list, which must be sorted newest first. It ignores
// backups that a wrong clock has dated in the future. Otherwise no further backup would be due
// until that date.
func newest(list []Entry, now time.Time) (Entry, bool) {
	for _, e := range list {
		if !e.MadeAt.After(now.Add(maxClockSkew)) {
			return e, true
		}
	}
	return Entry{}, false
}

// createOne writes a backup and reads it back.
func (s *Schedule) createOne(ctx context.Context, view *fsm.View, now time.Time) (Entry, error) {
	b, err := s.cfg.Create(view, now)
	if err != nil {
		return Entry{}, err
	}
	name := b.Manifest.Name()
	if err := s.cfg.Store.Put(ctx, name, b); err != nil {
		return Entry{}, fmt.Errorf("write %s to %s: %w", name, s.cfg.Store, err)
	}
	failpoint.Reach(PointWritten)
	size, err := s.readBack(ctx, name, b)
	if err != nil {
		// The file must not count as a backup. Remove it, so that the next leader does not count it
		// either.
		s.unverified[name] = true
		return Entry{}, errors.Join(fmt.Errorf("read %s back from %s: %w", name, s.cfg.Store, err),
			s.removeInvalid(ctx, name))
	}
	return Entry{Name: name, MadeAt: b.Manifest.MadeAt, Bytes: size}, nil
}

// removeInvalid removes a backup that could not be verified, even if ctx has ended.
func (s *Schedule) removeInvalid(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
	defer cancel()
	return s.cfg.Store.Remove(ctx, name)
}

func (s *Schedule) readBack(ctx context.Context, name string, b *create.Backup) (int64, error) {
	in, err := s.cfg.Store.Open(ctx, name)
	if err != nil {
		return 0, err
	}
	defer func() { _ = in.Close() }()
	counted := &countingReader{in: in}
	m, _, err := backup.Verify(counted, b.Key())
	switch {
	case err != nil:
		return 0, s.cfg.Store.Reason(err)
	case m.FileID != b.Manifest.FileID:
		return 0, fmt.Errorf("%w: the file contains a different backup", ErrNotAsWritten)
	}
	return counted.n, nil
}

// prune deletes the oldest backups, so that only Config.Keep remain. It considers only the given
// [backup.Lineage], which means this cluster's backups since its last restore. If a deletion fails,
// it is retried after the next backup.
func (s *Schedule) prune(ctx context.Context, all []Entry, lineage, created string, now time.Time) {
	// Backups with a time in the future come from a wrong clock. They are neither counted nor
	// deleted.
	list := slices.DeleteFunc(ofLineage(all, lineage), func(e Entry) bool {
		return e.MadeAt.After(now.Add(maxClockSkew))
	})
	if s.cfg.Keep == 0 || len(list) <= s.cfg.Keep || s.Status().Ahead != "" {
		return
	}
	for _, e := range list[s.cfg.Keep:] {
		if e.Name == created {
			// Keep the new backup. It can look old if this node's clock is behind the clocks of
			// earlier leaders.
			continue
		}
		if err := s.cfg.Store.Remove(ctx, e.Name); err != nil {
			s.metrics.failures.WithLabelValues(reasonOf(err)).Inc()
			s.log.Warn("cannot remove old backup", "name", e.Name, "error", err)
			return
		}
		s.log.Info("old backup removed", "name", e.Name)
	}
}

// Learn shows e as the last backup in the status and the metrics, unless a newer backup is known. e
// may come from another member. That way, a new leader can report the last backup even if it cannot
// list the destination. Learn does not affect when the next backup is due.
func (s *Schedule) Learn(e Entry) {
	s.updateStatus(func(st *Status) {
		if e.MadeAt.After(st.Last.MadeAt) && !e.MadeAt.After(time.Now().Add(maxClockSkew)) {
			st.Last = e
			s.metrics.last.Set(float64(e.MadeAt.Unix()))
			s.metrics.size.Set(float64(e.Bytes))
		}
	})
}

func (s *Schedule) recordFailure(err error, retry time.Duration) {
	code := reasonOf(err)
	s.metrics.failures.WithLabelValues(code).Inc()
	s.log.Error("scheduled backup failed", "to", s.cfg.Store.String(), "reason", code, "error", err, "again", retry)
	s.updateStatus(func(st *Status) {
		st.Detail = err.Error()
		st.Failures++
		st.Code = code
	})
}

func (s *Schedule) updateStatus(change func(*Status)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.status)
}

// sessionStart is what a leader knew when its session began. At that time it had applied every
// committed entry.
type sessionStart struct {
	at    time.Time
	index uint64
}

// checkRollback searches the backups of the cluster's own lineage for one that was made before this
// leadership session, but has a higher Raft index than the session began with. Such a backup means
// that the data folders were rolled back, for example to volume snapshots, and that the cluster has
// forgotten what it signed.
//
// The cluster's index soon passes the backup's index, but that does not bring the lost records
// back. So the finding stays until a restore begins another lineage, or the backup file is removed.
func (s *Schedule) checkRollback(own []Entry, start sessionStart) {
	known := s.Status().Ahead
	i := slices.IndexFunc(own, func(e Entry) bool {
		// This node may have been replaced without knowing it yet, and its successor's backups must
		// not count. The extra second is needed because the time in a name is truncated to seconds.
		earlier := e.MadeAt.Add(time.Second).Before(start.at)
		return e.Name == known || (earlier && backup.IndexOf(e.Name) > start.index)
	})
	ahead := ""
	if i >= 0 {
		ahead = own[i].Name
	}
	if ahead != "" && ahead != known {
		s.log.Error("a backup is newer than the state: data was rolled back", "backup", ahead, "index", start.index)
	}
	s.updateStatus(func(st *Status) { st.Ahead = ahead })
}
