package clouds

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/sleep"
)

// Session is the leadership session in which the controller runs.
type Session interface {
	// View returns the applied state. It includes every entry that was in the Raft log before the
	// session began.
	View() *fsm.View
	// Propose fills in the command's version, session and wall-clock time, proposes the command,
	// and returns its result once it is applied. If the state machine rejected the command, the
	// error wraps a *fsm.Refusal. Any other error means that the outcome is unknown or that the
	// session has ended. After Propose returns without an error, View shows the change.
	Propose(ctx context.Context, cmd *fsmpb.Command) (any, error)
}

// Controller applies logical clouds to their Kubernetes clusters. It keeps no state from one
// leadership session to the next.
type Controller struct {
	cfg     Config
	log     *slog.Logger
	metrics *metrics

	mu      sync.Mutex
	workers map[clusterKey]*clusterWorker // workers belong to the current leadership session.
}

type clusterKey struct{ provider, name string }

func clusterOf(row *fsmpb.Certificate) clusterKey {
	return clusterKey{row.GetProvider(), row.GetCluster()}
}

func (k clusterKey) String() string { return k.provider + "/" + k.name }

// New returns a controller that has not connected yet. It fails if the configuration is invalid
// ([ErrConfig]) or if the metrics cannot be registered.
func New(cfg Config) (*Controller, error) {
	cfg, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	c := &Controller{cfg: cfg, log: cfg.Logger, workers: make(map[clusterKey]*clusterWorker)}
	c.metrics, err = newMetrics(cfg.Metrics, c)
	return c, err
}

// Run applies clouds until ctx ends, and returns nil after all its goroutines have ended. It
// retries failed steps and reports their errors in the state. Calls of Run must not overlap.
func (c *Controller) Run(ctx context.Context, s Session) error {
	var owned sync.WaitGroup
	defer owned.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &controlLoop{
		controller: c, session: s, goroutines: &owned, observer: newObserver(s),
		keys: newKeyGenerator(c, s, &owned),
	}
	c.metrics.begin(s)
	defer c.metrics.end()
	for range concurrentProposals {
		owned.Go(func() { r.observer.run(ctx) })
	}
	for ctx.Err() == nil {
		view := s.View()
		changed := view.WatchClouds()
		began := time.Now()
		next := r.iterate(ctx, view)
		sleep.UnlessCalled(ctx, throttleFactor*time.Since(began), nil)
		until, stop := context.WithTimeout(ctx, next)
		changed.Wait(until.Done())
		stop()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.workers)
	return nil
}

// controlLoop holds the state of the controller during one leadership session.
type controlLoop struct {
	controller *Controller
	session    Session
	goroutines *sync.WaitGroup
	observer   *observer
	keys       *keyGenerator
}

// throttleFactor throttles the control loops. After each iteration, a loop sleeps throttleFactor
// times as long as the iteration took. So a loop is busy for at most a tenth of the time, however
// many clouds there are.
const throttleFactor = 9

// These constants are the longest and the shortest time between two checks for certificates that
// need to be renewed.
const (
	renewCheckEvery    = 5 * time.Second
	minRenewCheckPause = 100 * time.Millisecond
)

// iterate is one iteration of the control loop. It starts to generate missing keys, makes sure that
// each registered cluster has one worker, and wakes all workers. It returns the time until the next
// iteration.
func (l *controlLoop) iterate(ctx context.Context, view *fsm.View) time.Duration {
	l.keys.generateMissing(ctx, view)
	due, next := l.dueRenewals(view)
	c := l.controller
	c.mu.Lock()
	defer c.mu.Unlock()
	registered := make(map[clusterKey]bool)
	for cluster := range view.AllKubernetesClusters() {
		key := clusterKey{cluster.GetProvider(), cluster.GetMetadata().GetName()}
		registered[key] = true
		w := c.workers[key]
		// Replace the worker if the cluster was registered again and has switched between direct
		// access and access through rsync, the deployment service of the EMCO orchestrator.
		if w != nil && w.route != w.routeIn(view) {
			w.cancel()
			w = nil
		}
		if w == nil {
			w = newClusterWorker(l, key)
			w.route = w.routeIn(view)
			c.workers[key] = w
			ctx, cancel := context.WithCancel(ctx)
			w.cancel = cancel
			l.goroutines.Go(func() {
				w.route.run(ctx)
				c.metrics.up.DeleteLabelValues(key.provider, key.name)
			})
		}
		w.update(due[key])
	}
	for key, w := range c.workers {
		if !registered[key] {
			w.cancel()
			delete(c.workers, key)
		}
	}
	return next
}

// dueRenewals returns the certificates that must be renewed now, grouped by cluster, and how long
// to wait before checking again.
func (l *controlLoop) dueRenewals(view *fsm.View) (due map[clusterKey][]rowKey, next time.Duration) {
	now := l.controller.cfg.Now()
	due = make(map[clusterKey][]rowKey)
	next = renewCheckEvery
	for row := range view.Renewals() {
		if left := time.UnixMilli(row.GetRenewWallMs()).Sub(now); left > 0 {
			next = min(next, left)
			break
		}
		if left := renewAt(row).Sub(now); left > 0 {
			next = min(next, left)
			continue
		}
		key := clusterOf(row)
		due[key] = append(due[key], rowKeyOf(row))
	}
	return due, max(next, minRenewCheckPause)
}

// connection returns the connection to a cluster, so that an API request can use it. It waits until
// the first attempt to connect has finished. If the cluster is known to be unreachable, it returns
// an error at once.
func (c *Controller) connection(ctx context.Context, key clusterKey) (*clusterConnection, *fsm.View, error) {
	for {
		w, err := c.worker(ctx, key)
		if err != nil {
			return nil, nil, err
		}
		conn, why := w.route.connection()
		switch {
		case conn != nil:
			return conn, w.session.View(), nil
		case why.code != "":
			return nil, nil, &reasonError{reason: why}
		case !sleep.UnlessCalled(ctx, pollEvery, nil):
			return nil, nil, ctx.Err()
		}
	}
}

// pollEvery is the polling interval for short waits, for example when an API request waits for a
// worker or a connection.
const pollEvery = 25 * time.Millisecond

// worker returns the worker of a cluster. It waits if necessary, because a cluster that was just
// registered has no worker yet.
func (c *Controller) worker(ctx context.Context, key clusterKey) (*clusterWorker, error) {
	for {
		c.mu.Lock()
		w := c.workers[key]
		c.mu.Unlock()
		if w != nil {
			return w, nil
		}
		if !sleep.UnlessCalled(ctx, pollEvery, nil) {
			return nil, reasonErrorf(CodeInternal,
				"this node is not applying logical clouds: it is no longer the leader, or a restore is not "+
					"confirmed yet")
		}
	}
}
