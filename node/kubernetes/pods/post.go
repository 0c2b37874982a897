package pods

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"sync"
	"time"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"golang.org/x/time/rate"

	"github.com/keysteward/keysteward/node/format"
)

// These constants are the values of the Reason field in the Kubernetes Events that are posted on
// pods. They are stable.
const (
	// EventKeysRest reports that the pod's keys are in quarantine; the message says why and what
	// ends it.
	EventKeysRest = "KeysRest"
	// EventKeysProven reports that termination of the pod is proven.
	EventKeysProven = "KeysProven"
	// EventKeysFree reports that the pod's keys were freed, reassigned or retired.
	EventKeysFree = "KeysFree"
	// EventKeysWaiting reports that the pod waits for quarantined keys of an earlier pod of the
	// same name.
	EventKeysWaiting = "KeysWaiting"
	// EventKeysHeld reports that the pod is being deleted and holds its keys until it has
	// terminated.
	EventKeysHeld = "KeysHeld"
	// EventLeaseRanOut reports that the holder did not renew its lease; its sidecar has stopped the
	// validator.
	EventLeaseRanOut = "LeaseRanOut"
	// EventNotAllowed reports that the pod is not allowed to request keys.
	EventNotAllowed = "KeysNotAllowed"
)

const (
	maxPosts    = 512  // the size of the queue of Events
	maxPosted   = 2048 // how many posted Events are remembered to avoid duplicates
	maxMessage  = 1000 // in bytes; Kubernetes allows 1,024
	maxPrefix   = 200  // how many bytes of the pod's name go into an Event's name
	postsPerSec = 10
	postsBurst  = 50

	// Any pod in any namespace can cause an EventNotAllowed. These Events have their own queue and
	// rate limit, so that they cannot delay the others.
	maxRefusals    = 32
	refusalsPerSec = 1
	refusalsBurst  = 10
)

// eventPeriod is how often an Event is repeated while its state lasts. Kubernetes deletes Events
// after an hour by default, so an Event stays visible even if one repetition is lost, for example
// when the leader changes.
const eventPeriod = 20 * time.Minute

// period returns the number of the current eventPeriod. All nodes compute it in the same way from
// their clocks.
func (w *Watcher) period() int64 { return w.cfg.now().Truncate(eventPeriod).Unix() }

// isRepeatDue reports whether it is time to post a Kubernetes Event again, which happens once per
// eventPeriod. The argument is what w.period returned when the Event was last posted. Repetitions
// are postponed while the queue is at least half full, so that new Events are not dropped.
func (w *Watcher) isRepeatDue(period int64) bool {
	return period != w.period() && len(w.poster.queue) < maxPosts/2
}

// eventPoster posts Events on a best-effort basis: it drops those that fail, and never blocks
// callers.
type eventPoster struct {
	w       *Watcher
	queue   chan *core.Event
	limiter *rate.Limiter

	mu     sync.Mutex
	posted map[string]bool // posted has the names of the recently queued Events.
}

func newEventPoster(w *Watcher, maxQueued, perSec, burst int) *eventPoster {
	return &eventPoster{
		w:       w,
		queue:   make(chan *core.Event, maxQueued),
		limiter: rate.NewLimiter(rate.Limit(perSec), burst),
		posted:  make(map[string]bool),
	}
}

// Post posts an Event of type Warning or Normal on a pod, without blocking. The same Event is
// posted at most once per eventPeriod, because this node remembers what it has recently posted. All
// Keysteward nodes give identical Events the same name, so Kubernetes stores only one of them.
func (w *Watcher) Post(namespace, name, uid string, warning bool, reason, message string) {
	if len(message) > maxMessage {
		message = strings.ToValidUTF8(message[:maxMessage], "")
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%s\x00%s\x00%d", uid, reason, message, w.period()))
	now := metav1.NewTime(w.cfg.now())
	e := &core.Event{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: namespace, Name: name[:min(len(name), maxPrefix)] + "." + hex.EncodeToString(sum[:8]),
		},
		InvolvedObject: core.ObjectReference{
			APIVersion: "v1", Kind: "Pod", Namespace: namespace, Name: name, UID: types.UID(uid),
		},
		Reason: reason, Message: message, Type: core.EventTypeNormal,
		Source:         core.EventSource{Component: "keysteward", Host: w.cfg.Node},
		FirstTimestamp: now, LastTimestamp: now, Count: 1,
		ReportingController: "keysteward.io/server", ReportingInstance: w.cfg.Node,
	}
	if warning {
		e.Type = core.EventTypeWarning
	}
	p := w.poster
	if reason == EventNotAllowed {
		p = w.refusals
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.posted[e.Name] {
		return
	}
	if len(p.posted) >= maxPosted {
		clear(p.posted)
	}
	select {
	case p.queue <- e:
		p.posted[e.Name] = true
	default:
		w.metrics.events.WithLabelValues(reason, "dropped").Inc()
	}
}

func (p *eventPoster) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-p.queue:
			if p.limiter.Wait(ctx) != nil {
				return
			}
			p.post(ctx, e)
		}
	}
}

func (p *eventPoster) post(ctx context.Context, e *core.Event) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	began := time.Now()
	_, err := p.w.client.api.Events(e.Namespace).Create(ctx, e, metav1.CreateOptions{})
	result := "posted"
	switch {
	case err == nil, apierrors.IsAlreadyExists(err):
	case apierrors.IsNotFound(err), apierrors.HasStatusCause(err, core.NamespaceTerminatingCause):
		result = "no-namespace"
	case apierrors.IsForbidden(err):
		result = "forbidden"
	default:
		result = "failed"
	}
	p.w.metrics.events.WithLabelValues(e.Reason, result).Inc()
	if result != "posted" {
		p.w.log.Debug("cannot post Kubernetes Event",
			"pod", format.PodName(e.Namespace, e.InvolvedObject.Name), "reason", e.Reason,
			"error", explain(err).detail, "took", time.Since(began))
	}
}
