package statefulset

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"sync"

	apps "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/keysteward/keysteward/node/kubernetes/apierror"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// ErrUnknown means that the desired number of replicas is unknown.
var ErrUnknown = errors.New("replica count unknown")

// Config identifies the StatefulSet, and says how to reach Kubernetes.
type Config struct {
	Kubernetes      *rest.Config
	Namespace, Name string
	Logger          *slog.Logger
}

// Watcher tracks the desired number of replicas while [Watcher.Run] is running. It requires
// permission to get, list and watch the StatefulSet.
type Watcher struct {
	cfg        Config
	sets       *kubeclient.StatefulSets // sets has a timeout for each request.
	setWatches *kubeclient.StatefulSets // setWatches has no timeout.
	informer   cache.SharedInformer

	mu          sync.Mutex
	lastProblem string
}

// New returns a watcher that has not connected yet.
func New(cfg Config) (*Watcher, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	w := &Watcher{cfg: cfg}
	timedClient, err := kubeclient.NewApps(cfg.Kubernetes, nil)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", w, err)
	}
	watchConfig := rest.CopyConfig(cfg.Kubernetes)
	watchConfig.Timeout = 0 // Watches are long-lived.
	watchClient, err := kubeclient.NewApps(watchConfig, nil)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", w, err)
	}
	w.sets = timedClient.StatefulSets(cfg.Namespace)
	w.setWatches = watchClient.StatefulSets(cfg.Namespace)
	w.informer = cache.NewSharedInformer(w.lister(), &apps.StatefulSet{}, 0)
	return w, nil
}

// String implements fmt.Stringer.
func (w *Watcher) String() string { return "StatefulSet " + w.cfg.Namespace + "/" + w.cfg.Name }

func (w *Watcher) lister() *cache.ListWatch {
	byName := fields.OneTermEqualSelector(metav1.ObjectNameField, w.cfg.Name).String()
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			o.FieldSelector = byName
			list, err := w.sets.List(ctx, o)
			w.logProblem(ctx, err)
			return list, err
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			o.FieldSelector = byName
			events, err := w.setWatches.Watch(ctx, o)
			if !apierror.NoStreamingList(o, err) {
				w.logProblem(ctx, err)
			}
			return events, err
		},
	}
}

// logProblem logs when the watch starts to fail, when it fails for a new reason, and when it
// recovers.
func (w *Watcher) logProblem(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	text := ""
	if err != nil {
		text = apierror.StableText(err)
	}
	w.mu.Lock()
	changed := text != w.lastProblem
	w.lastProblem = text
	w.mu.Unlock()
	switch {
	case changed && err != nil:
		w.cfg.Logger.Warn("replica count unknown: no members are removed", "statefulset", w.String(), "error", text)
	case changed:
		w.cfg.Logger.Info("replica count available again", "statefulset", w.String())
	}
}

// Run watches the StatefulSet until the context ends.
func (w *Watcher) Run(ctx context.Context) error {
	w.informer.RunWithContext(klog.NewContext(ctx, klog.Logger{}))
	return nil
}

// Wanted returns the last known number of replicas. The error wraps [ErrUnknown] before the first
// list, and if the StatefulSet does not exist.
func (w *Watcher) Wanted(context.Context) (int, error) {
	if !w.informer.HasSynced() {
		return 0, fmt.Errorf("%s: %w", w, ErrUnknown)
	}
	if set := w.cached(); set != nil {
		return replicas(set), nil
	}
	return 0, fmt.Errorf("%s does not exist: %w", w, ErrUnknown)
}

// Confirmed reads the desired number of replicas directly from the API server. The error wraps
// [ErrUnknown].
func (w *Watcher) Confirmed(ctx context.Context) (int, error) {
	// Without a resource version, the read is consistent.
	set, err := w.sets.Get(ctx, w.cfg.Name, metav1.GetOptions{})
	if err != nil {
		return 0, fmt.Errorf("%s: %w: %s", w, ErrUnknown, apierror.StableText(err))
	}
	if firstOrdinal(set) != firstOrdinal(w.cached()) {
		return 0, fmt.Errorf("%s: %w: spec.ordinals.start has just changed", w, ErrUnknown)
	}
	return replicas(set), nil
}

// replicas returns the desired number of replicas, or the API's default of 1 if the field is unset.
func replicas(set *apps.StatefulSet) int {
	if set.Spec.Replicas == nil {
		return 1
	}
	return int(*set.Spec.Replicas)
}

// cached returns the last known StatefulSet, or nil.
func (w *Watcher) cached() *apps.StatefulSet {
	for _, o := range w.informer.GetStore().List() {
		if set, ok := o.(*apps.StatefulSet); ok {
			return set
		}
	}
	return nil
}

func firstOrdinal(set *apps.StatefulSet) int {
	if set == nil || set.Spec.Ordinals == nil {
		return 0
	}
	return int(set.Spec.Ordinals.Start)
}

// Ordinal returns the position of a pod among the replicas, counted from spec.ordinals.start. ok is
// false if the name does not belong to this StatefulSet. If the pod's number is below
// spec.ordinals.start, Ordinal returns math.MaxInt, so that the pod lies outside any number of
// replicas.
func (w *Watcher) Ordinal(name string) (i int, ok bool) {
	text, ok := strings.CutPrefix(name, w.cfg.Name+"-")
	i, err := strconv.Atoi(text)
	if !ok || err != nil || i < 0 || strconv.Itoa(i) != text {
		return 0, false
	}
	i -= firstOrdinal(w.cached())
	if i < 0 {
		return math.MaxInt, true
	}
	return i, true
}
