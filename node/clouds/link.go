package clouds

import (
	"bytes"
	"context"
	"sync"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/monitor"
	"github.com/keysteward/keysteward/node/sleep"
)

// link is the state of a worker's connection to its cluster.
type link struct {
	conn         *connection // conn is nil until the first connection is made.
	sealed       []byte      // sealed is the encrypted kubeconfig of the latest attempt to connect, which may still be running.
	tried        []byte      // tried is the encrypted kubeconfig of the latest finished attempt.
	unreachable  reason      // unreachable says why the cluster is unreachable. It is zero otherwise.
	watchProblem reason      // watchProblem says why our CSRs cannot be watched.
	ready        bool
	changed      chan struct{} // changed is closed and replaced by wakeAll.
	reconnect    chan struct{} // reconnect is closed and replaced to make the worker reconnect.
}

func newLink() link {
	return link{changed: make(chan struct{}), reconnect: make(chan struct{}), unreachable: reason{}}
}

// wakeAll wakes every goroutine that waits for the connection or backs off after a failure.
func (l *link) wakeAll() {
	close(l.changed)
	l.changed = make(chan struct{})
}

func (l *link) reopen() {
	close(l.reconnect)
	l.reconnect = make(chan struct{})
}

// check makes the worker reconnect if the kubeconfig was replaced since the last attempt to connect. The argument sealed is
// the encrypted kubeconfig that is registered now.
func (l *link) check(sealed []byte) {
	if l.sealed != nil && !bytes.Equal(sealed, l.sealed) {
		l.sealed = nil
		l.reopen()
	}
}

// keepConnected keeps the worker connected to its cluster, and watching CSRs, for as long as the cluster is registered.
func (w *worker) keepConnected(ctx context.Context) {
	for failures := 1; ctx.Err() == nil; failures++ {
		w.mu.Lock()
		reconnect := w.link.reconnect
		w.mu.Unlock()
		cluster := w.registered()
		if cluster == nil {
			return
		}
		w.mu.Lock()
		// Remember the kubeconfig before connecting, so that link.check notices a replacement at once even if this attempt
		// fails.
		w.link.sealed = cluster.GetSealed()
		w.mu.Unlock()
		c, err := w.open(ctx, cluster)
		if err == nil {
			err = w.identify(ctx, c)
			if err != nil {
				c.close()
			}
		}
		if err != nil {
			w.setUnreachable(nil, explain(err))
			if !sleep.UnlessCalled(ctx, w.cfg.pauseAfter(failures), reconnect) {
				failures = 0
			}
			continue
		}
		failures = 0
		w.use(ctx, c, cluster.GetSealed(), reconnect)
	}
}

// use makes a connection available to the tasks, and watches CSRs on it until the worker reconnects or ctx ends. It then
// cancels c.lifetime, which interrupts the tasks that use the connection.
func (w *worker) use(ctx context.Context, c *connection, sealed []byte, reconnect <-chan struct{}) {
	defer c.close()
	watching, stop := context.WithCancel(ctx)
	defer stop()
	c.lifetime = watching
	w.mu.Lock()
	w.link.conn = c
	w.link.sealed = sealed
	w.link.ready = false
	w.link.watchProblem = reason{}
	w.mu.Unlock()
	var watcher sync.WaitGroup
	watcher.Go(func() {
		c.watch(watching, w.cfg.RetryMin, w.cfg.RetryMax, func(err error) { w.noteWatch(c, err) })
	})
	select {
	case <-reconnect:
	case <-ctx.Done():
	}
	w.mu.Lock()
	w.link.ready = false
	w.mu.Unlock()
	stop()
	watcher.Wait()
}

func (w *worker) open(ctx context.Context, cluster *fsmpb.KubernetesCluster) (*connection, error) {
	canonical, err := w.cfg.Secrets.Kubeconfig(ctx, cluster)
	if err != nil {
		return nil, err
	}
	defer clear(canonical)
	c, err := connect(canonical, w.session.View().Meta().GetClusterId(), w.cfg.wrap)
	if err != nil {
		return nil, err
	}
	if cluster.GetMonitor() {
		c.monitor = &monitor.Client{REST: c.core.REST()}
	}
	if cluster.GetUserEndpoint() != cluster.GetServer() {
		c.userEndpoint = cluster.GetUserEndpoint()
	}
	return c, nil
}

// noteWatch records the result of an attempt to list or watch.
func (w *worker) noteWatch(c *connection, err error) {
	why := reason{}
	if err != nil {
		why = explain(err)
	}
	if why.isUnreachable() {
		w.setUnreachable(c, why)
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.link.conn != c {
		return
	}
	if w.link.ready && w.link.unreachable == (reason{}) && w.link.watchProblem == why {
		return
	}
	if why.code == "" {
		w.log.Info("cluster reachable", "server", c.cluster.Server)
	} else {
		w.log.Warn("CSR watch failed", "code", why.code, "reason", why.detail)
	}
	if !w.link.ready {
		w.checkDriftSoon() // Objects may have drifted while the cluster was unreachable.
	}
	w.link.ready = true
	w.link.unreachable = reason{}
	w.link.watchProblem = why
	w.link.tried = w.link.sealed
	w.controller.metrics.reach(w.key, true)
	w.link.wakeAll()
}

// setUnreachable records that the cluster is unreachable. Tasks wait until it is reachable.
func (w *worker) setUnreachable(c *connection, why reason) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if c != nil && w.link.conn != c {
		return
	}
	if w.link.unreachable.code != why.code {
		w.log.Warn("cluster unreachable", "code", why.code, "reason", why.detail)
	}
	if w.link.unreachable.code != why.code || !bytes.Equal(w.link.tried, w.link.sealed) {
		w.link.wakeAll()
	}
	w.link.ready = false
	w.link.unreachable = why
	w.link.tried = w.link.sealed
	w.otherClusterSeen = w.otherClusterSeen || why.code == CodeOtherCluster
	w.controller.metrics.reach(w.key, false)
}

// reconnectIfUnreachable makes the worker reconnect at once if the cluster is marked as unreachable. The old reason is no longer
// reported as the cluster's health.
func (w *worker) reconnectIfUnreachable() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.link.unreachable.code != "" {
		w.link.tried = nil
		w.link.reopen()
	}
}

// reconnect ends the present connection, and the attempts of all tasks that use it.
func (w *worker) reconnect() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.link.reopen()
}

// connected waits until the cluster is reachable.
func (w *worker) connected(ctx context.Context) (*connection, error) {
	for {
		w.mu.Lock()
		c := w.link.conn
		ready := w.link.ready
		changed := w.link.changed
		w.mu.Unlock()
		if ready {
			return c, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// connection implements route. It returns the connection to the Kubernetes cluster, or the reason why the cluster is
// unreachable. Both are zero until the currently registered kubeconfig has been tried, so callers never get a result for a
// replaced kubeconfig.
func (w directRoute) connection() (*connection, reason) {
	sealed := w.registered().GetSealed()
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case !bytes.Equal(sealed, w.link.tried):
		return nil, reason{}
	case w.link.ready:
		return w.link.conn, reason{}
	}
	return nil, w.link.unreachable
}

// linkChanged returns a channel that is closed by the next call of link.wakeAll.
func (w *worker) linkChanged() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.link.changed
}

// unwatched returns why CSRs cannot be watched, or nil if they can.
func (w *worker) unwatched() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.link.watchProblem.code == "" {
		return nil
	}
	return &reasonError{reason: w.link.watchProblem}
}
