package clouds

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/rsync"
	"github.com/keysteward/keysteward/node/seal"
	"github.com/keysteward/keysteward/node/sleep"
)

// This file implements the route to clusters that Keysteward does not connect to itself. They are
// reached through rsync, the deployment service of the EMCO orchestrator (not the Unix tool).

// rsyncVersion is a placeholder for the cluster's Kubernetes version, which rsync does not report.
const rsyncVersion = "(through rsync)"

// rsyncOf returns the rsync settings of a cluster's provider, or nil if the cluster is reached
// directly.
func rsyncOf(view *fsm.View, key clusterKey) *fsmpb.Rsync {
	return view.ClusterProvider(key.provider).GetRsync()
}

// run processes all tasks for a Kubernetes cluster that is reached through EMCO's rsync service,
// and reconnects after errors. The tasks share one loop instead of having a goroutine each, because
// rsync itself does the work concurrently.
func (w rsyncRoute) run(ctx context.Context) {
	var owned sync.WaitGroup
	defer owned.Wait()
	owned.Go(func() { w.reportReasons(ctx) })
	for failures := 1; ctx.Err() == nil; failures++ {
		settings := rsyncOf(w.session.View(), w.key)
		worked, err := w.useRsync(ctx, settings)
		// If the connection worked for a long time, reconnect without a backoff. For example,
		// etcd's token may have expired.
		if err == nil || ctx.Err() != nil || worked > w.cfg.RetryMax {
			failures = 0
			continue
		}
		w.noteRsync(ctx, explain(err))
		for until := time.Now().Add(w.cfg.backoffAfter(failures)); w.usesRsync(ctx, settings) &&
			time.Now().Before(until); {
			w.syncTasks(w.session.View())
			sleep.UnlessCalled(ctx, time.Until(until), w.wake)
		}
	}
}

func (w rsyncRoute) usesRsync(ctx context.Context, settings *fsmpb.Rsync) bool {
	return ctx.Err() == nil && bytes.Equal(settings.GetSealed(), rsyncOf(w.session.View(), w.key).GetSealed())
}

// useRsync connects to rsync and runs the tasks until an error occurs or the connection settings
// are replaced. worked is how long the connection was in use.
func (w rsyncRoute) useRsync(ctx context.Context, settings *fsmpb.Rsync) (worked time.Duration, err error) {
	client, err := w.dialRsync(ctx, settings)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	cluster, err := client.Claim(ctx, w.session.View().Meta().GetClusterId(), w.key.provider, w.key.name, func() error {
		// Confirm that this node still leads by proposing an empty command. It changes nothing, but
		// fails on a former leader.
		return w.observeCluster(ctx, &fsmpb.ObserveCluster{})
	})
	if err != nil {
		return 0, rsyncError(err)
	}
	cluster.Pause = w.cfg.backoffAfter
	for claimed, checked := time.Now(), time.Now(); w.usesRsync(ctx, settings); worked = time.Since(claimed) {
		began := time.Now()
		it := newRsyncIteration(w, cluster)
		if began.Sub(checked) >= healthEvery {
			checked = began
			it.err = cluster.Check(ctx)
		}
		it.run(ctx)
		if it.err != nil {
			return worked, rsyncError(it.err)
		}
		w.noteRsync(ctx, it.health)
		pause := healthEvery
		if it.waiting {
			pause = pollPause(cluster.LastWrite)
		}
		sleep.UnlessCalled(ctx, min(time.Since(began), time.Second), nil)
		sleep.UnlessCalled(ctx, pause, w.wake)
	}
	return worked, nil
}

func (w rsyncRoute) dialRsync(ctx context.Context, settings *fsmpb.Rsync) (*rsync.Client, error) {
	text, err := w.cfg.Secrets.decrypt(seal.KindRsync, w.key.provider, settings.GetSealed())
	if err != nil {
		return nil, err
	}
	defer clear(text)
	var config rsync.Config
	if json.Unmarshal(text, &config) != nil {
		return nil, reasonErrorf(CodeRsync,
			"the stored connection of provider %s is invalid: set it again", w.key.provider)
	}
	client, err := rsync.Dial(ctx, &config, w.cfg.dialOptions...)
	if err != nil {
		return nil, rsyncError(err)
	}
	return client, nil
}

func rsyncError(err error) error {
	if explain(err).code == CodeInternal {
		return err
	}
	return &reasonError{reason{CodeRsync, err.Error()}, err}
}

// noteRsync records the health of a cluster that is reached through rsync. An empty reason means
// that the cluster is usable.
func (w rsyncRoute) noteRsync(ctx context.Context, why reason) {
	if why.code != "" {
		w.setUnreachable(nil, why)
	} else {
		w.mu.Lock()
		w.connState.ready = true
		w.connState.unreachable = reason{}
		w.mu.Unlock()
		w.controller.metrics.setReachable(w.key, true)
	}
	w.recordHealth(ctx, rsyncVersion, why)
}

// syncTasks updates w.tasks to match the work that the replicated state requires in this Kubernetes
// cluster, and returns the tasks. Unlike directRoute.syncTasks, it starts no goroutine for a new
// task.
func (w rsyncRoute) syncTasks(view *fsm.View) []*cloudTask {
	w.mu.Lock()
	defer w.mu.Unlock()
	wanted := w.wantedLocked(view)
	maps.DeleteFunc(w.tasks, func(key taskKey, _ *cloudTask) bool { return !wanted[key] })
	for key := range wanted {
		if w.tasks[key] == nil {
			w.tasks[key] = &cloudTask{worker: w.clusterWorker, key: key, began: time.Now()}
		}
	}
	return slices.Collect(maps.Values(w.tasks))
}

func (w rsyncRoute) connection() (*clusterConnection, reason) {
	return nil, reason{CodeUnreachable, "only rsync connects to cluster " + w.key.String()}
}

func (w rsyncRoute) check(ctx context.Context, r *Report, mover *fsmpb.Caller) error {
	if mover != nil {
		r.Notes = append(r.Notes, "a rebuilt cluster is not detected through rsync: "+
			"after a rebuild, run keysteward clouds rotate-key for each of its clouds")
	}
	client, err := w.dialRsync(ctx, rsyncOf(w.session.View(), w.key))
	if err != nil {
		return err
	}
	client.Close()
	r.Version = rsyncVersion
	r.Notes = append(
		r.Notes,
		"only rsync and etcd were tested; the cluster must be registered in EMCO as "+w.key.String()+
			", and EMCO's monitor must run in that cluster",
	)
	if h := w.registration().GetHealth(); h.GetCode() == CodeUnreachable {
		return reasonErrorf(h.GetCode(), "%s", h.GetDetail())
	}
	return nil
}
