package clouds

import (
	"bytes"
	"context"
	"sync"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/monitor"
	"github.com/keysteward/keysteward/node/sleep"
)

// connectionState is the state of a worker's connection to its cluster.
type connectionState struct {
	conn *clusterConnection // conn is nil until the first connection is made.
	// latestKubeconfig is the encrypted kubeconfig of the latest attempt to connect, which may
	// still be running.
	latestKubeconfig []byte
	// triedKubeconfig is the encrypted kubeconfig of the latest finished attempt.
	triedKubeconfig []byte
	// unreachable says why the cluster is unreachable. It is zero while the cluster is reachable.
	unreachable  reason
	watchProblem reason // watchProblem says why our CSRs cannot be watched.
	// ready means that the API server answers, even if it refuses the watch.
	ready     bool
	changed   chan struct{} // changed is closed and replaced by wakeAll.
	reconnect chan struct{} // reconnect is closed and replaced to make the worker reconnect.
}

func newConnectionState() connectionState {
	return connectionState{changed: make(chan struct{}), reconnect: make(chan struct{}), unreachable: reason{}}
}

// wakeAll wakes every goroutine that waits for the connection or backs off after a failure.
func (s *connectionState) wakeAll() {
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *connectionState) signalReconnect() {
	close(s.reconnect)
	s.reconnect = make(chan struct{})
}

// reconnectIfReplaced makes the worker reconnect if the kubeconfig was replaced since the last
// attempt to connect. The argument is the encrypted kubeconfig that is registered now.
func (s *connectionState) reconnectIfReplaced(encrypted []byte) {
	if s.latestKubeconfig != nil && !bytes.Equal(encrypted, s.latestKubeconfig) {
		s.latestKubeconfig = nil
		s.signalReconnect()
	}
}

// keepConnected keeps the worker connected to its cluster, and watching CSRs, for as long as the
// cluster is registered.
func (w *clusterWorker) keepConnected(ctx context.Context) {
	for failures := 1; ctx.Err() == nil; failures++ {
		w.mu.Lock()
		reconnect := w.connState.reconnect
		w.mu.Unlock()
		cluster := w.registration()
		if cluster == nil {
			return
		}
		w.mu.Lock()
		// Remember the kubeconfig before connecting, so that connectionState.reconnectIfReplaced
		// notices a replacement at once even if this attempt fails.
		w.connState.latestKubeconfig = cluster.GetSealed()
		w.mu.Unlock()
		c, err := w.openConnection(ctx, cluster)
		if err == nil {
			err = w.identify(ctx, c)
			if err != nil {
				c.close()
			}
		}
		if err != nil {
			w.setUnreachable(nil, explain(err))
			if !sleep.UnlessCalled(ctx, w.cfg.backoffAfter(failures), reconnect) {
				failures = 0
			}
			continue
		}
		failures = 0
		w.useConnection(ctx, c, cluster.GetSealed(), reconnect)
	}
}

// useConnection makes a connection available to the tasks, and watches CSRs on it until the worker
// reconnects or ctx ends. It then cancels c.lifetime, which interrupts the tasks that use the
// connection.
func (w *clusterWorker) useConnection(
	ctx context.Context, c *clusterConnection, encrypted []byte, reconnect <-chan struct{},
) {
	defer c.close()
	watching, stop := context.WithCancel(ctx)
	defer stop()
	c.lifetime = watching
	w.mu.Lock()
	w.connState.conn = c
	w.connState.latestKubeconfig = encrypted
	w.connState.ready = false
	w.connState.watchProblem = reason{}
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
	w.connState.ready = false
	w.mu.Unlock()
	stop()
	watcher.Wait()
}

func (w *clusterWorker) openConnection(
	ctx context.Context, cluster *fsmpb.KubernetesCluster,
) (*clusterConnection, error) {
	kubeconfig, err := w.cfg.Secrets.Kubeconfig(ctx, cluster)
	if err != nil {
		return nil, err
	}
	defer clear(kubeconfig)
	c, err := connect(kubeconfig, w.session.View().Meta().GetClusterId(), w.cfg)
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
func (w *clusterWorker) noteWatch(c *clusterConnection, err error) {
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
	if w.connState.conn != c {
		return
	}
	if w.connState.ready && w.connState.unreachable == (reason{}) && w.connState.watchProblem == why {
		return
	}
	if why.code == "" {
		w.log.Info("cluster reachable", "server", c.cluster.Server)
	} else {
		w.log.Warn("CSR watch failed", "code", why.code, "reason", why.detail)
	}
	if !w.connState.ready {
		w.checkDriftSoon() // Objects may have drifted while the cluster was unreachable.
	}
	w.connState.ready = true
	w.connState.unreachable = reason{}
	w.connState.watchProblem = why
	w.connState.triedKubeconfig = w.connState.latestKubeconfig
	w.controller.metrics.setReachable(w.key, true)
	w.connState.wakeAll()
}

// setUnreachable records that the cluster is unreachable. Tasks wait until it is reachable.
func (w *clusterWorker) setUnreachable(c *clusterConnection, why reason) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if c != nil && w.connState.conn != c {
		return
	}
	if w.connState.unreachable.code != why.code {
		w.log.Warn("cluster unreachable", "code", why.code, "reason", why.detail)
	}
	isNewKubeconfig := !bytes.Equal(w.connState.triedKubeconfig, w.connState.latestKubeconfig)
	if w.connState.unreachable.code != why.code || isNewKubeconfig {
		w.connState.wakeAll()
	}
	w.connState.ready = false
	w.connState.unreachable = why
	w.connState.triedKubeconfig = w.connState.latestKubeconfig
	w.otherClusterSeen = w.otherClusterSeen || why.code == CodeOtherCluster
	w.controller.metrics.setReachable(w.key, false)
}

// reconnectIfUnreachable makes the worker reconnect at once if the cluster is marked as
// unreachable. The old reason is no longer reported as the cluster's health.
func (w *clusterWorker) reconnectIfUnreachable() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.connState.unreachable.code != "" {
		w.connState.triedKubeconfig = nil
		w.connState.signalReconnect()
	}
}

// reconnect ends the current connection, and the attempts of all tasks that use it.
func (w *clusterWorker) reconnect() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.connState.signalReconnect()
}

// awaitConnection waits until the cluster is reachable.
func (w *clusterWorker) awaitConnection(ctx context.Context) (*clusterConnection, error) {
	for {
		w.mu.Lock()
		c := w.connState.conn
		ready := w.connState.ready
		changed := w.connState.changed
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

// connection implements route. It returns the connection to the Kubernetes cluster, or the reason
// why the cluster is unreachable. Both are zero until the currently registered kubeconfig has been
// tried, so callers never get a result for a replaced kubeconfig.
func (w directRoute) connection() (*clusterConnection, reason) {
	encrypted := w.registration().GetSealed()
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case !bytes.Equal(encrypted, w.connState.triedKubeconfig):
		return nil, reason{}
	case w.connState.ready:
		return w.connState.conn, reason{}
	}
	return nil, w.connState.unreachable
}

// connectionChanged returns a channel that is closed by the next call of connectionState.wakeAll.
func (w *clusterWorker) connectionChanged() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.connState.changed
}

// watchProblem returns why CSRs cannot be watched, or nil if they can.
func (w *clusterWorker) watchProblem() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.connState.watchProblem.code == "" {
		return nil
	}
	return &reasonError{reason: w.connState.watchProblem}
}
