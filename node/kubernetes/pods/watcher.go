package pods

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

// forgetEvery is the time between two cleanups of remembered pods.
const forgetEvery = time.Minute

// Watcher watches the pods and the Kubernetes nodes of a Kubernetes cluster. It runs on every
// Keysteward node.
type Watcher struct {
	cfg     Config
	log     *slog.Logger
	client  *client
	metrics *metrics
	poster  *eventPoster
	// refusals posts Kubernetes Events on pods that are not allowed to request keys
	// (EventNotAllowed).
	refusals *eventPoster
	// The last entry watches the Kubernetes nodes, and all others watch pods.
	listWatches []*listWatch

	mu sync.RWMutex
	// identity names the Kubernetes cluster that the following fields describe.
	identity     string
	pods         map[podName]*podproof.PodStatus
	nodeStatuses map[string]podproof.NodeStatus
	// pastPods has the last known status of deleted pods, by UID.
	pastPods map[string]*pastPod
	// pastPodsLimit is the size of pastPods above which it is cleaned up.
	pastPodsLimit int
	// absent has the pods whose deletion a direct read confirmed, by UID.
	absent map[string]absence
	// confirmedOutOfService has the Kubernetes nodes confirmed as out of service, by name.
	confirmedOutOfService map[string]confirmation
	lists                 int // lists counts how often pods were listed.
	// confirmProblem says why direct reads of pods or Kubernetes nodes fail.
	confirmProblem reason
	changed        chan struct{}
}

// New returns a watcher that has not connected yet. It fails if the configuration is invalid
// ([ErrConfig]) or if the metrics cannot be registered.
func New(cfg Config) (*Watcher, error) {
	cfg, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	w := &Watcher{
		cfg:                   cfg,
		log:                   cfg.Logger,
		pods:                  make(map[podName]*podproof.PodStatus),
		nodeStatuses:          make(map[string]podproof.NodeStatus),
		pastPods:              make(map[string]*pastPod),
		absent:                make(map[string]absence),
		confirmedOutOfService: make(map[string]confirmation),
		pastPodsLimit:         maxUnreferenced,
		changed:               make(chan struct{}, 1),
	}
	w.client, err = newClient(cfg.Kubernetes, cfg.wrapTransport)
	if err != nil {
		return nil, err
	}
	for _, namespace := range cfg.Namespaces {
		w.listWatches = append(w.listWatches, w.podListWatch(namespace))
	}
	if len(cfg.Namespaces) == 0 {
		w.listWatches = append(w.listWatches, w.podListWatch(""))
	}
	w.listWatches = append(w.listWatches, w.nodeListWatch())
	w.poster = newEventPoster(w, maxPosts, postsPerSec, postsBurst)
	w.refusals = newEventPoster(w, maxRefusals, refusalsPerSec, refusalsBurst)
	w.metrics, err = newMetrics(cfg.Metrics, w)
	return w, err
}

// Run watches until ctx ends, and returns after all its goroutines have ended.
func (w *Watcher) Run(ctx context.Context) error {
	var owned sync.WaitGroup
	defer w.client.close()
	defer owned.Wait()
	for _, l := range w.listWatches {
		owned.Go(func() { l.run(ctx) })
	}
	owned.Go(func() { w.poster.run(ctx) })
	owned.Go(func() { w.refusals.run(ctx) })
	tick := time.NewTicker(forgetEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			w.mu.Lock()
			w.forgetPastPodsLocked()
			w.mu.Unlock()
		case <-ctx.Done():
			return nil
		}
	}
}

// setIdentity records the identity of the connected Kubernetes cluster. If the identity has
// changed, the watcher discards all that it knows about pods and Kubernetes nodes, and lists them
// again.
func (w *Watcher) setIdentity(identity string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.identity == identity {
		return
	}
	previous := w.identity
	if previous != "" {
		w.log.Error(
			"API server belongs to another Kubernetes cluster: cached pods discarded", "was", previous, "is", identity)
	}
	w.identity = identity
	clear(w.pods)
	clear(w.nodeStatuses)
	clear(w.pastPods)
	clear(w.absent)
	clear(w.confirmedOutOfService)
	for _, l := range w.listWatches {
		l.synced = false
		if previous != "" && l.restart != nil {
			// Working watches are restarted too, because they may still be connected to the
			// previous Kubernetes cluster.
			l.restart()
		}
	}
	w.notifyLocked()
}

// notifyLocked notifies the controller of a possible change.
func (w *Watcher) notifyLocked() {
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

// listWatchOf returns the listWatch that covers the pods of a namespace, or nil if the namespace is
// not watched.
func (w *Watcher) listWatchOf(namespace string) *listWatch {
	for _, l := range w.listWatches[:len(w.listWatches)-1] {
		if l.namespace == "" || l.namespace == namespace {
			return l
		}
	}
	return nil
}

func (w *Watcher) nodes() *listWatch { return w.listWatches[len(w.listWatches)-1] }
