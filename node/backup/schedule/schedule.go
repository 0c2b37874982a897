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
)

// Points at which tests stop a leader during a scheduled backup.
const (
	// PointWritten: the file is written, but not checked.
	PointWritten failpoint.Name = "backup-written"
	// PointProven: the file is checked, and old ones are not deleted yet.
	PointProven failpoint.Name = "backup-proven"
)

const (
	// MinEvery is the minimum interval.
	MinEvery = time.Minute

	retryFirst = 30 * time.Second // after a failure, doubled each time
	retryMost  = 30 * time.Minute
	// An attempt has a timeout, so that it is repeated if the destination hangs.
	attemptLeast = 10 * time.Minute
	attemptMost  = 12 * time.Hour
	// removeTimeout bounds the removal of an invalid backup.
	removeTimeout = 10 * time.Second
	// keyringPoll is the time between two checks whether a new cluster has a keyring.
	keyringPoll = 5 * time.Second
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
	cfg     Config
	log     *slog.Logger
	metrics *metrics
	begun   chan leadership
	// unproven are files that could not be read back. Only the worker uses it.
	unproven map[string]bool

	mu     sync.Mutex
	status Status
}

// leadership of this node.
type leadership struct {
	ctx  context.Context
	view func() *fsm.View
}

// Status of scheduled backups.
type Status struct {
	// Store is the destination, for [Files]; To is its name.
	Store Store
	To    string
	Every time.Duration
	Keep  int
	// Next is when the next one is due; zero while this node does not lead.
	Next time.Time
	// Last is the newest backup; without a name none is known.
	Last Entry
	// Failures in a row, and why the last one failed.
	Failures     int
	Code, Detail string
}

// New checks the configuration. Errors wrap [ErrConfig].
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
		cfg: cfg, log: cfg.Logger, metrics: newMetrics(), begun: make(chan leadership), unproven: make(map[string]bool),
		status: Status{Store: cfg.Store, To: cfg.Store.String(), Every: cfg.Every, Keep: cfg.Keep},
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

// Controller reports that this node leads. It does no work itself: a network folder that
// hangs must not delay the end of a session.
func (s *Schedule) Controller() node.Controller {
	return node.ControllerFunc("backups", func(ctx context.Context, session *node.Session) error {
		return s.lead(ctx, session.View)
	})
}

func (s *Schedule) lead(ctx context.Context, view func() *fsm.View) error {
	select {
	case s.begun <- leadership{ctx, view}:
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
		case o := <-s.begun:
			working, cancel := context.WithCancel(o.ctx)
			stop := context.AfterFunc(ctx, cancel)
			s.work(working, o.view) //nolint:contextcheck // ends with the session and with ctx
			stop()
			cancel()
			s.note(func(st *Status) { st.Next = time.Time{} })
		}
	}
}

func (s *Schedule) work(ctx context.Context, view func() *fsm.View) {
	retry := retryFirst
	for ctx.Err() == nil {
		due, err := s.step(ctx, view())
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			s.failed(err, retry)
			due = time.Now().Add(retry)
			retry = min(2*retry, retryMost)
		default:
			s.note(func(st *Status) {
				st.Failures = 0
				st.Code = ""
				st.Detail = ""
			})
			retry = retryFirst
		}
		s.note(func(st *Status) { st.Next = due })
		timer, cancel := context.WithDeadline(ctx, due)
		<-timer.Done()
		cancel()
	}
}

// step creates a backup if one is due, and returns when the next one is.
func (s *Schedule) step(ctx context.Context, view *fsm.View) (due time.Time, err error) {
	if view.Secret(fsm.SecretKeyring) == nil { // new cluster
		return time.Now().Add(keyringPoll), nil
	}
	ctx, cancel := context.WithTimeout(ctx, min(max(s.cfg.Every, attemptLeast), attemptMost))
	defer cancel()
	lineage := backup.Lineage(view.Meta().GetClusterId(), backup.HistoryOf(view.Meta().GetRestore().GetId()))
	all, err := s.cfg.Store.List(ctx)
	if err != nil {
		return due, fmt.Errorf("list backups in %s: %w", s.cfg.Store, err)
	}
	all = slices.DeleteFunc(all, func(e Entry) bool { return s.unproven[e.Name] })
	now := time.Now()
	if last, ok := newest(ofLineage(all, lineage), now); ok {
		s.know(last)
		if due := last.MadeAt.Add(s.cfg.Every); due.After(now) {
			return due, nil
		}
	}
	made, err := s.createOne(ctx, view, now)
	if err != nil {
		return due, err
	}
	failpoint.Reach(PointProven)
	s.know(made)
	s.log.Info("backup created", "to", s.cfg.Store.String(), "name", made.Name, "bytes", made.Bytes,
		"took", time.Since(now).Round(time.Millisecond))
	s.prune(ctx, append(all, made), lineage, made.Name, now)
	return now.Add(s.cfg.Every), nil
}

// newest ignores times in the future: a wrong clock must not stop backups until then.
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
	if err != nil { // it must not count as a backup, now or for the next leader
		s.unproven[name] = true
		return Entry{}, errors.Join(fmt.Errorf("read %s back from %s: %w", name, s.cfg.Store, err), s.removeInvalid(ctx, name))
	}
	return Entry{Name: name, MadeAt: b.Manifest.MadeAt, Bytes: size}, nil
}

// removeInvalid also works if ctx has ended.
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
	counted := &counter{in: in}
	m, _, err := backup.Verify(counted, b.Key())
	switch {
	case err != nil:
		return 0, s.cfg.Store.Reason(err)
	case m.FileID != b.Manifest.FileID:
		return 0, fmt.Errorf("%w: it is another backup", ErrNotAsWritten)
	}
	return counted.n, nil
}

// prune deletes the oldest backups of this history. Failures are retried after the next
// backup.
func (s *Schedule) prune(ctx context.Context, all []Entry, lineage, made string, now time.Time) {
	// Times in the future, from a wrong clock, do not count as newest.
	list := slices.DeleteFunc(ofLineage(all, lineage), func(e Entry) bool { return e.MadeAt.After(now.Add(maxClockSkew)) })
	if s.cfg.Keep == 0 || len(list) <= s.cfg.Keep {
		return
	}
	for _, e := range list[s.cfg.Keep:] {
		if e.Name == made {
			continue // our clock is behind the others'
		}
		if err := s.cfg.Store.Remove(ctx, e.Name); err != nil {
			s.metrics.failures.WithLabelValues(reasonOf(err)).Inc()
			s.log.Warn("cannot remove old backup", "name", e.Name, "error", err)
			return
		}
		s.log.Info("old backup removed", "name", e.Name)
	}
}

func (s *Schedule) know(e Entry) {
	s.metrics.last.Set(float64(e.MadeAt.Unix()))
	s.metrics.size.Set(float64(e.Bytes))
	s.note(func(st *Status) { st.Last = e })
}

func (s *Schedule) failed(err error, retry time.Duration) {
	code := reasonOf(err)
	s.metrics.failures.WithLabelValues(code).Inc()
	s.log.Error("scheduled backup failed", "to", s.cfg.Store.String(), "reason", code, "error", err, "again", retry)
	s.note(func(st *Status) {
		st.Detail = err.Error()
		st.Failures++
		st.Code = code
	})
}

func (s *Schedule) note(change func(*Status)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.status)
}
