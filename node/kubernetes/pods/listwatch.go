package pods

import (
	"context"
	"errors"
	"fmt"
	"time"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/keysteward/keysteward/node/kubernetes/apierror"
	"github.com/keysteward/keysteward/node/sleep"
)

// maxRetrySteps is more than enough to double the shortest pause up to the longest.
const maxRetrySteps = 30

// fewRestarts limits the pause before a restart to a second or two, since restarts are rare and
// have different causes.
const fewRestarts = 4

// listWatch keeps one list up to date by a watch: the pods of a namespace, or the nodes.
type listWatch struct {
	w         *Watcher
	name      string // in logs: "pods", "pods of NAMESPACE", "nodes"
	namespace string // of the pods; empty for all
	example   any    // an object of the watched type
	store     cache.ReflectorStore
	list      func(context.Context, metav1.ListOptions) (runtime.Object, error)
	watch     func(context.Context, metav1.ListOptions) (watch.Interface, error)

	// Guarded by the watcher's lock.
	synced    bool   // the store has the list of this Kubernetes cluster and is kept up to date
	identity  string // of the listed Kubernetes cluster
	problem   reason
	lastEvent time.Time // time of the last event or list
	lifetime  context.Context
	restart   context.CancelFunc
}

// run lists and watches until ctx ends.
func (l *listWatch) run(ctx context.Context) {
	quiet := klog.Logger{} // has no sink
	for again := 0; ctx.Err() == nil; again++ {
		if again > 0 { // it was restarted, and may be again
			sleep.UnlessCalled(ctx, l.w.cfg.pauseAfter(min(again, fewRestarts)), nil)
		}
		lifetime, stop := l.begin(klog.NewContext(ctx, quiet))
		cache.NewReflectorWithOptions(&cache.ListWatch{
			ListWithContextFunc:  l.listing,
			WatchFuncWithContext: l.watching,
		}, l.example, l.store, cache.ReflectorOptions{
			Logger: &quiet, Name: l.name,
			Backoff: &wait.Backoff{Duration: l.w.cfg.RetryMin, Cap: l.w.cfg.RetryMax, Factor: 2, Jitter: 0.5, Steps: maxRetrySteps},
		}).RunWithContext(lifetime)
		stop()
	}
}

// begin creates the context of one list and watch, which restart cancels.
func (l *listWatch) begin(ctx context.Context) (lifetime context.Context, stop context.CancelFunc) {
	lifetime, stop = context.WithCancel(ctx)
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	l.lifetime = lifetime
	l.restart = stop
	return lifetime, stop
}

// listing lists after identifying the Kubernetes cluster.
func (l *listWatch) listing(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
	if _, err := l.identify(ctx); err != nil {
		return nil, l.noteError(ctx, err)
	}
	list, err := l.list(ctx, o)
	if err != nil {
		return nil, l.noteError(ctx, fmt.Errorf("list %s: %w", l.name, err))
	}
	return list, nil
}

// watching continues a watch, or starts one that begins with the list as events. Events that were
// missed during an outage can only be read by a watch that continues at the same resource version,
// so that is retried until it succeeds, or until the API server no longer has them.
func (l *listWatch) watching(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	begins := o.ResourceVersion == "" || o.SendInitialEvents != nil && *o.SendInitialEvents
	for failures := 1; ; failures++ {
		w, err := l.open(ctx, o, begins)
		if err == nil || begins || ctx.Err() != nil || apierrors.IsResourceExpired(err) || apierrors.IsGone(err) {
			return w, err
		}
		sleep.UnlessCalled(ctx, l.w.cfg.pauseAfter(failures), nil)
	}
}

// open opens a watch, but does not continue one of another Kubernetes cluster.
func (l *listWatch) open(ctx context.Context, o metav1.ListOptions, begins bool) (watch.Interface, error) {
	listed, err := l.identify(ctx)
	if err != nil {
		return nil, l.noteError(ctx, err)
	}
	if !listed && !begins {
		return nil, apierrors.NewResourceExpired("the list is from another Kubernetes cluster")
	}
	w, err := l.watch(ctx, o)
	if apierror.NoStreamingList(o, err) {
		return nil, err
	}
	if err != nil {
		return nil, l.noteError(ctx, fmt.Errorf("watch %s: %w", l.name, err))
	}
	_ = l.noteError(ctx, nil)
	return newWatchFilter(w, l.event), nil
}

// identify reads the identity of the Kubernetes cluster, and discards everything known if it
// changed. It reports whether the present list is from that cluster.
func (l *listWatch) identify(ctx context.Context) (listed bool, err error) {
	is, err := l.w.client.identity(ctx)
	if err != nil {
		return false, err
	}
	l.w.setIdentity(is)
	l.w.mu.RLock()
	defer l.w.mu.RUnlock()
	return l.synced && l.identity == is, nil
}

// acceptList stores a list if the same Kubernetes cluster is connected before and after it.
func (l *listWatch) acceptList(take func()) error {
	l.w.mu.RLock()
	before := l.w.identity
	ctx := l.lifetime
	l.w.mu.RUnlock()
	is, err := l.w.client.identity(ctx)
	if err != nil {
		return l.noteError(ctx, err)
	}
	l.w.setIdentity(is)
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	if is != before || is != l.w.identity || ctx.Err() != nil {
		return errors.New("the Kubernetes cluster changed during the list")
	}
	take()
	l.lastEvent = l.w.cfg.now()
	l.synced = true
	l.identity = is
	l.problem = reason{}
	l.w.notifyLocked()
	return nil
}

// event handles an event before the store does, because only this event has the last state of a
// deleted pod.
func (l *listWatch) event(e watch.Event) {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	l.lastEvent = l.w.cfg.now()
	if pod, ok := e.Object.(*core.Pod); ok && e.Type == watch.Deleted {
		l.w.rememberDeletedLocked(pod)
	}
}

// noteError records and logs the state of the connection. It returns the error in a form after
// which the reflector pauses: with the original one it would wait for an API server that refuses
// connections and ignore its context.
func (l *listWatch) noteError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return err
	}
	why := explain(err)
	l.w.mu.Lock()
	news := l.problem.code != why.code
	l.problem = why
	l.w.mu.Unlock()
	switch {
	case err == nil:
		if news {
			l.w.log.Info("watch established", "what", l.name)
		}
		return nil
	case news:
		l.w.log.Warn("watch failed: keys stay assigned", "what", l.name, "code", why.code, "reason", why.detail)
	}
	if apierrors.IsResourceExpired(err) || apierrors.IsGone(err) || apierrors.IsInvalid(err) || apierrors.IsTimeout(err) {
		return err
	}
	return errors.New(err.Error())
}
