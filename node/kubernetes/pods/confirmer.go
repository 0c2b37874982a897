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

// confirmer reads individual pods that are missing from the watcher's list, to confirm that they were deleted. If such a pod
// still exists, the list is wrong and the pods are listed again. The confirmer also reads Kubernetes nodes, for example to
// confirm a taint.
type confirmer struct {
	w        *Watcher
	answered chan struct{} // answered signals that there are new results.
	wake     chan struct{}

	mu       sync.Mutex
	wanted   map[string]*lookup // The key is a pod's UID, or "/" followed by the name of a Kubernetes node.
	pass     int
	relisted time.Time
}

// lookup is a pending read of a pod or of a Kubernetes node.
type lookup struct {
	pod      *fsmpb.Pod // Exactly one of pod and node is set.
	node     string
	pass     int
	due      time.Time
	failures int
	found    int // found counts the reads that found the pod still existing.
}

func newConfirmer(w *Watcher) *confirmer {
	return &confirmer{w: w, answered: make(chan struct{}, 1), wake: make(chan struct{}, 1), wanted: make(map[string]*lookup)}
}

// begin starts collecting the lookups that one iteration of the control loop needs. The loop requests them with
// [confirmer.want] and [confirmer.wantNode]. Then [confirmer.end] drops every lookup that this iteration did not request.
func (c *confirmer) begin() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pass++
}

func (c *confirmer) want(pod *fsmpb.Pod) { c.add(pod.GetUid(), lookup{pod: pod}) }

// wantNode schedules a consistent read of a Kubernetes node. The control loop must call it in every iteration for as long as
// it needs the read.
func (c *confirmer) wantNode(name string) { c.add("/"+name, lookup{node: name}) }

func (c *confirmer) add(key string, l lookup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.wanted[key] == nil {
		c.wanted[key] = &l
	}
	c.wanted[key].pass = c.pass
}

func (c *confirmer) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for uid, l := range c.wanted {
		if l.pass != c.pass {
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

func (c *confirmer) run(ctx context.Context) {
	for ctx.Err() == nil {
		list, pause := c.due(time.Now())
		if len(list) == 0 {
			sleep.UnlessCalled(ctx, pause, c.wake)
			continue
		}
		var running sync.WaitGroup
		for _, l := range list {
			running.Go(func() { c.ask(ctx, l) })
		}
		running.Wait()
		notify(c.answered)
	}
}

// due returns up to maxLookups lookups that should run now. If there are none, pause is the time until the next one.
func (c *confirmer) due(now time.Time) (list []*lookup, pause time.Duration) {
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

func (c *confirmer) ask(ctx context.Context, l *lookup) {
	var gone bool
	var err error
	if l.node != "" {
		err = c.w.confirmNode(ctx, l.node)
	} else {
		gone, err = c.w.confirm(ctx, l.pod)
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
		l.due = now.Add(c.w.cfg.pauseAfter(l.failures))
		c.w.noteConfirmProblem(explain(err))
	case l.node != "":
		delete(c.wanted, "/"+l.node)
		c.w.noteConfirmProblem(reason{})
	case gone:
		delete(c.wanted, l.pod.GetUid())
		c.w.noteConfirmProblem(reason{})
	default:
		c.relistLocked(l, now)
	}
}

// relistLocked handles a pod that exists in Kubernetes but is missing from the watcher's list. The first time, it only
// schedules another read, because the watch may be behind. If the pod is still missing then, it makes the watcher list the
// pods again.
func (c *confirmer) relistLocked(l *lookup, now time.Time) {
	l.found++
	l.failures = 0
	l.due = now.Add(c.w.cfg.lagging)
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
