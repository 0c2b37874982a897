package pods

import (
	"context"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/sleep"
)

// maxLookups limits concurrent reads.
const maxLookups = 8

// deletionConfirmer reads individual pods that are missing from the watcher's list, to confirm that
// they were deleted. If such a pod still exists, the list is wrong and the pods are listed again.
// The confirmer also reads Kubernetes nodes, for example to confirm a taint.
type deletionConfirmer struct {
	w        *Watcher
	answered chan struct{} // answered signals that there are new results.
	wake     chan struct{}

	mu sync.Mutex
	// The key is a pod's UID, or "/" followed by the name of a Kubernetes node.
	wanted    map[string]*lookup
	iteration int
	relisted  time.Time
}

// lookup is a pending read of a pod or of a Kubernetes node.
type lookup struct {
	pod       *fsmpb.Pod // Exactly one of pod and node is set.
	node      string
	iteration int
	due       time.Time
	failures  int
	found     int // found counts the reads that found the pod still existing.
}

func newDeletionConfirmer(w *Watcher) *deletionConfirmer {
	return &deletionConfirmer{
		w:        w,
		answered: make(chan struct{}, 1),
		wake:     make(chan struct{}, 1),
		wanted:   make(map[string]*lookup),
	}
}

// begin starts collecting the lookups that one iteration of the control loop needs. The loop
// requests them with [deletionConfirmer.want] and [deletionConfirmer.wantNode]. Then
// [deletionConfirmer.end] drops every lookup that this iteration did not request.
func (c *deletionConfirmer) begin() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.iteration++
}

func (c *deletionConfirmer) want(pod *fsmpb.Pod) { c.add(pod.GetUid(), lookup{pod: pod}) }

// wantNode schedules a consistent read of a Kubernetes node. The control loop must call it in every
// iteration for as long as it needs the read.
func (c *deletionConfirmer) wantNode(name string) { c.add("/"+name, lookup{node: name}) }

func (c *deletionConfirmer) add(key string, l lookup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.wanted[key] == nil {
		c.wanted[key] = &l
	}
	c.wanted[key].iteration = c.iteration
}

func (c *deletionConfirmer) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for uid, l := range c.wanted {
		if l.iteration != c.iteration {
			delete(c.wanted, uid)
		}
	}
	if len(c.wanted) == 0 {
		c.w.noteConfirmProblem(reason{})
		return
	}
	notify(c.wake)
}

func notify(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

func (c *deletionConfirmer) run(ctx context.Context) {
	for ctx.Err() == nil {
		list, pause := c.due(time.Now())
		if len(list) == 0 {
			sleep.UnlessCalled(ctx, pause, c.wake)
			continue
		}
		var running sync.WaitGroup
		for _, l := range list {
			running.Go(func() { c.runLookup(ctx, l) })
		}
		running.Wait()
		notify(c.answered)
	}
}

// due returns up to maxLookups lookups that should run now. If there are none, pause is the time
// until the next one.
func (c *deletionConfirmer) due(now time.Time) (list []*lookup, pause time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	pause = time.Hour
	for _, l := range c.wanted {
		if left := l.due.Sub(now); left > 0 {
			pause = min(pause, left)
			continue
		}
		list = append(list, l)
		if len(list) == maxLookups {
			break
		}
	}
	return list, pause
}

func (c *deletionConfirmer) runLookup(ctx context.Context, l *lookup) {
	var deleted bool
	var err error
	if l.node != "" {
		err = c.w.confirmNode(ctx, l.node)
	} else {
		deleted, err = c.w.confirmPodGone(ctx, l.pod)
	}
	if ctx.Err() != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	switch {
	case err != nil:
		l.failures++
		l.due = now.Add(c.w.cfg.backoffAfter(l.failures))
		c.w.noteConfirmProblem(explain(err))
	case l.node != "":
		delete(c.wanted, "/"+l.node)
		c.w.noteConfirmProblem(reason{})
	case deleted:
		delete(c.wanted, l.pod.GetUid())
		c.w.noteConfirmProblem(reason{})
	default:
		c.relistLocked(l, now)
	}
}

// relistLocked handles a pod that exists in Kubernetes but is missing from the watcher's list. The
// first time, it only schedules another read, because the watch may be behind. If the pod is still
// missing then, it makes the watcher list the pods again.
func (c *deletionConfirmer) relistLocked(l *lookup, now time.Time) {
	l.found++
	l.failures = 0
	l.due = now.Add(c.w.cfg.maxWatchLag)
	if l.found == 1 {
		return
	}
	c.w.noteConfirmProblem(reason{
		CodeContradiction, "pod " + l.pod.FullName() + " exists but is missing from the list of pods: listing again",
	})
	l.due = now.Add(c.w.cfg.relistPause)
	if now.Sub(c.relisted) >= c.w.cfg.relistPause {
		c.relisted = now
		c.w.relist(l.pod.GetNamespace())
	}
}

// noteConfirmProblem records why pods cannot be read, and logs changes.
func (w *Watcher) noteConfirmProblem(why reason) {
	w.mu.Lock()
	changed := w.confirmProblem.code != why.code && why.code != ""
	w.confirmProblem = why
	w.mu.Unlock()
	if changed {
		w.log.Warn("cannot confirm pod deletion: keys stay assigned", "code", why.code, "reason", why.detail)
	}
}
