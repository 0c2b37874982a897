package pods

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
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

// maxRetrySteps limits how often a backoff is doubled. It is more than enough to get from RetryMin
// to RetryMax.
const maxRetrySteps = 30

// maxRestartBackoffSteps caps the failure count that is used for the backoff before a watch is
// restarted. This keeps the backoff to a second or two. A longer one would not help, because
// restarts are rare and have unrelated causes.
const maxRestartBackoffSteps = 4

// listWatch keeps one list up to date with a watch. The list holds either pods or the Kubernetes
// nodes.
type listWatch struct {
	w         *Watcher
	name      string // name appears in logs: "pods", "pods of NAMESPACE" or "nodes".
	namespace string // namespace is the namespace of the pods, or empty for all namespaces.
	example   any    // example is an object of the watched type.
	store     cache.ReflectorStore
	list      func(context.Context, metav1.ListOptions) (runtime.Object, error)
	watch     func(context.Context, metav1.ListOptions) (watch.Interface, error)

	// The watcher's lock guards the following fields.
	// synced is set once the store has the list of the connected Kubernetes cluster.
	synced    bool
	identity  string // identity identifies the Kubernetes cluster that was listed.
	problem   reason
	lastEvent time.Time // lastEvent is the time of the last event or list.
	lifetime  context.Context
	restart   context.CancelFunc
}

// run lists and watches until ctx ends.
func (l *listWatch) run(ctx context.Context) {
	quiet := klog.Logger{} // The zero Logger discards everything.
	for restarts := 0; ctx.Err() == nil; restarts++ {
		// Back off after a restart, so that repeated restarts do not become a busy loop.
		if restarts > 0 {
			sleep.UnlessCalled(ctx, l.w.cfg.backoffAfter(min(restarts, maxRestartBackoffSteps)), nil)
		}
		lifetime, stop := l.begin(klog.NewContext(ctx, quiet))
		cache.NewReflectorWithOptions(&cache.ListWatch{
			ListWithContextFunc:  l.listForReflector,
			WatchFuncWithContext: l.watchForReflector,
		}, l.example, l.store, cache.ReflectorOptions{
			Logger: &quiet, Name: l.name,
			Backoff: &wait.Backoff{
				Duration: l.w.cfg.RetryMin,
				Cap:      l.w.cfg.RetryMax,
				Factor:   2,
				Jitter:   0.5,
				Steps:    maxRetrySteps,
			},
		}).RunWithContext(lifetime)
		stop()
	}
}

// begin creates the context for one run of the reflector. Calling l.restart cancels that context.
func (l *listWatch) begin(ctx context.Context) (lifetime context.Context, stop context.CancelFunc) {
	lifetime, stop = context.WithCancel(ctx)
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	l.lifetime = lifetime
	l.restart = stop
	return lifetime, stop
}

// listForReflector identifies the Kubernetes cluster and then lists the objects.
func (l *listWatch) listForReflector(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
	if _, err := l.identify(ctx); err != nil {
		return nil, l.noteError(ctx, err)
	}
	list, err := l.list(ctx, o)
	if err != nil {
		return nil, l.noteError(ctx, fmt.Errorf("list %s: %w", l.name, err))
	}
	return list, nil
}

// watchForReflector opens a watch for the reflector. The watch either resumes at a resource
// version, or starts afresh and delivers the initial list as events. Only a resumed watch delivers
// the events that were missed during an outage. So an attempt to resume is repeated until it
// succeeds, or until the API server no longer has those events.
func (l *listWatch) watchForReflector(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	sendsAll := o.SendInitialEvents != nil && *o.SendInitialEvents
	fromStart := o.ResourceVersion == "" || sendsAll
	for failures := 1; ; failures++ {
		w, err := l.open(ctx, o, fromStart)
		if err == nil || fromStart || ctx.Err() != nil || apierrors.IsResourceExpired(err) || apierrors.IsGone(err) {
			return w, err
		}
		sleep.UnlessCalled(ctx, l.w.cfg.backoffAfter(failures), nil)
	}
}

// open opens a watch. It refuses to resume a watch if the stored list came from another Kubernetes
// cluster.
func (l *listWatch) open(ctx context.Context, o metav1.ListOptions, fromStart bool) (watch.Interface, error) {
	listed, err := l.identify(ctx)
	if err != nil {
		return nil, l.noteError(ctx, err)
	}
	if !listed && !fromStart {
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
	return newWatchFilter(w, l.onEvent), nil
}

// identify reads the identity of the connected Kubernetes cluster. If the identity has changed, the
// watcher discards everything it knows. identify reports whether the stored list came from the
// connected cluster.
func (l *listWatch) identify(ctx context.Context) (listed bool, err error) {
	identity, err := l.w.client.identity(ctx)
	if err != nil {
		return false, err
	}
	l.w.setIdentity(identity)
	l.w.mu.RLock()
	defer l.w.mu.RUnlock()
	return l.synced && l.identity == identity, nil
}

// acceptList stores a list that was just read, by running the callback save. It returns an error
// instead if the identity of the Kubernetes cluster changed while the list was being read.
func (l *listWatch) acceptList(save func()) error {
	l.w.mu.RLock()
	before := l.w.identity
	ctx := l.lifetime
	l.w.mu.RUnlock()
	identity, err := l.w.client.identity(ctx)
	if err != nil {
		return l.noteError(ctx, err)
	}
	l.w.setIdentity(identity)
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	if identity != before || identity != l.w.identity || ctx.Err() != nil {
		return errors.New("the Kubernetes cluster changed during the list request")
	}
	save()
	l.lastEvent = l.w.cfg.now()
	l.synced = true
	l.identity = identity
	l.problem = reason{}
	l.w.notifyLocked()
	return nil
}

// onEvent is called for each watch event before the event reaches the store. It remembers deleted
// pods, because only the deletion event has a pod's last state.
func (l *listWatch) onEvent(e watch.Event) {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	l.lastEvent = l.w.cfg.now()
	if pod, ok := e.Object.(*core.Pod); ok && e.Type == watch.Deleted {
		l.w.rememberDeletedLocked(pod)
	}
}

// noteError records the outcome of a request, and logs it if it differs from the previous outcome.
// It returns the error to pass to client-go's reflector.
//
// Most errors are replaced by a plain error with the same text, so that the reflector uses its
// normal backoff. The reflector has special handling for a refused connection: it waits for the API
// server even after its context is canceled.
func (l *listWatch) noteError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return err
	}
	why := explain(err)
	l.w.mu.Lock()
	changed := l.problem.code != why.code
	l.problem = why
	l.w.mu.Unlock()
	switch {
	case err == nil:
		if changed {
			l.w.log.Info("watch established", "what", l.name)
		}
		return nil
	case changed:
		l.w.log.Warn("watch failed: keys stay assigned", "what", l.name, "code", why.code, "reason", why.detail)
	}
	isExpired := apierrors.IsResourceExpired(err) || apierrors.IsGone(err)
	if isExpired || apierrors.IsInvalid(err) || apierrors.IsTimeout(err) {
		return err
	}
	return errors.New(err.Error())
}

// shortWatch works around a rule of client-go's reflector: if a watch ends within a second and
// without events, the reflector lists everything again instead of resuming the watch. So
// watchFilter delays the end of such a watch until it has lasted this long.
const shortWatch = 1100 * time.Millisecond

// watchFilter wraps a watch. It passes each event to a callback before the reflector receives it.
// It also hides connection errors from the reflector, which would otherwise list everything again
// and miss the events in between.
type watchFilter struct {
	from   watch.Interface
	result chan watch.Event
	done   chan struct{}
	once   sync.Once
}

func newWatchFilter(from watch.Interface, onEvent func(watch.Event)) *watchFilter {
	f := &watchFilter{from: from, result: make(chan watch.Event), done: make(chan struct{})}
	go f.run(onEvent) // The goroutine is ended by Stop, which readers must call.
	return f
}

func (f *watchFilter) run(onEvent func(watch.Event)) {
	defer close(f.result)
	began := time.Now()
	events := 0
	for e := range f.from.ResultChan() {
		if isConnectionError(e) {
			f.from.Stop()
			break
		}
		events++
		onEvent(e)
		select {
		case f.result <- e:
		case <-f.done:
			return
		}
	}
	if events == 0 {
		timer := time.NewTimer(shortWatch - time.Since(began))
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-f.done:
		}
	}
}

// isConnectionError reports whether an event stands for a connection error, not for an error of the
// API server.
func isConnectionError(e watch.Event) bool {
	if e.Type != watch.Error {
		return false
	}
	status, ok := e.Object.(*metav1.Status)
	return ok && status.Details != nil && slices.ContainsFunc(status.Details.Causes, func(c metav1.StatusCause) bool {
		return c.Type == "ClientWatchDecoding"
	})
}

// Stop implements watch.Interface.
func (f *watchFilter) Stop() {
	f.once.Do(func() {
		close(f.done)
		f.from.Stop()
	})
}

// ResultChan implements watch.Interface.
func (f *watchFilter) ResultChan() <-chan watch.Event { return f.result }
