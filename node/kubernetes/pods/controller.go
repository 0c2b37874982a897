package pods

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/podproof"
	"github.com/keysteward/keysteward/node/sleep"
)

// Session is the leadership session in which the controller runs.
type Session interface {
	// View returns the applied state. It includes every entry that was in the Raft log before the
	// session began.
	View() *fsm.View
	// Propose fills in the command's version, session and wall-clock time, proposes the command,
	// and returns its result once it is applied. After Propose returns without an error, View shows
	// the change.
	Propose(ctx context.Context, cmd *fsmpb.Command) (any, error)
}

const (
	maxObservations = 500 // per command
	// coalesceFor is how long the control loop waits after a change, so that it can handle further
	// changes in the same iteration.
	coalesceFor = 20 * time.Millisecond
	// throttleFactor throttles the control loop. After each iteration, the loop sleeps at least
	// throttleFactor times as long as the iteration took. So the loop is busy for at most a tenth
	// of the time.
	throttleFactor = 9
	// maxPause is the longest time between two iterations of the control loop, in case a
	// notification is missed.
	maxPause = time.Minute
	// proposeAgainAfter is the retry delay for a report about a pod (an observation) that was
	// proposed, but did not change the replicated state.
	proposeAgainAfter = time.Minute
)

// Controller writes what a [Watcher] observes to the replicated state. It keeps no state from one
// leadership session to the next.
type Controller struct{ w *Watcher }

// Controller returns the controller for the leader.
func (w *Watcher) Controller() *Controller { return &Controller{w} }

// Run works until ctx ends, and returns nil after all its goroutines have ended.
func (c *Controller) Run(ctx context.Context, s Session) error {
	var owned sync.WaitGroup
	defer owned.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &controlLoop{
		w: c.w, session: s, proposed: make(map[observationKey]time.Time),
		confirmer: newDeletionConfirmer(c.w), keyEvents: newKeyEvents(c.w),
	}
	c.w.metrics.begin(s)
	defer c.w.metrics.end()
	owned.Go(func() { r.confirmer.run(ctx) })
	failures := 0
	for ctx.Err() == nil {
		view := s.View()
		changed := view.WatchHolders()
		began := time.Now()
		identity, list := r.iterate(view)
		took := time.Since(began)
		if err := errors.Join(r.propose(ctx, identity, list), r.withdraw(ctx, view)); err != nil && ctx.Err() == nil {
			failures++
			c.w.log.Warn("cannot report pod status: retrying", "observations", len(list), "error", err)
			sleep.UnlessCalled(ctx, c.w.cfg.backoffAfter(failures), nil)
			continue
		}
		failures = 0
		if len(list) == 0 {
			r.wait(ctx, changed)
		}
		sleep.UnlessCalled(ctx, max(coalesceFor, throttleFactor*took), nil)
	}
	return nil
}

// controlLoop holds the state of the controller during one leadership session.
type controlLoop struct {
	w       *Watcher
	session Session
	// proposed records when observations were proposed that the state machine may have ignored.
	// They are held back for proposeAgainAfter. Otherwise every iteration would find them missing
	// from the state and propose them again.
	proposed  map[observationKey]time.Time
	confirmer *deletionConfirmer
	keyEvents *keyEvents
	// unwatchedPods is the last logged text about pods in unwatched namespaces.
	unwatchedPods string
}

// observationKey identifies an observation.
type observationKey struct {
	uid    string
	fence  uint64
	kind   fsmpb.PodObservation_Kind
	proof  fsmpb.Proof_Kind
	code   string
	detail string
}

func observationKeyOf(o *fsmpb.PodObservation) observationKey {
	return observationKey{
		o.GetPod().GetUid(), o.GetFence(), o.GetKind(), o.GetProof().GetKind(), o.GetCode(), o.GetDetail(),
	}
}

// iterate is one iteration of the control loop. It checks the pod of every allocation, and returns
// the observations that the replicated state does not have yet. identity says which Kubernetes
// cluster the observations come from.
func (l *controlLoop) iterate(view *fsm.View) (identity string, list []*fsmpb.PodObservation) {
	now := time.Now()
	for key, at := range l.proposed {
		if now.Sub(at) > proposeAgainAfter {
			delete(l.proposed, key)
		}
	}
	identity = l.w.listedIdentity()
	l.confirmer.begin()
	l.keyEvents.begin()
	for a := range view.Allocations() {
		l.keyEvents.update(view, a)
		if identity == "" || a.GetProof() != nil {
			continue
		}
		if o := l.checkPod(view, a, identity); o != nil {
			if _, recent := l.proposed[observationKeyOf(o)]; !recent {
				list = append(list, o)
			}
		}
	}
	l.confirmer.end()
	l.keyEvents.end(view)
	l.logUnwatchedPods(view)
	return identity, list
}

// checkPod returns the observation to propose for the pod of one allocation. It returns nil if
// there is nothing new, or if the pod or its Kubernetes node must be read from the API server
// before anything can be decided.
func (l *controlLoop) checkPod(view *fsm.View, a *fsmpb.Allocation, identity string) *fsmpb.PodObservation {
	if o := otherClusterObservation(view, a, identity); o != nil {
		return o
	}
	e, needsRead := l.w.evidence(a, identity)
	if needsRead {
		if a.GetKubernetesUid() == "" || a.GetKubernetesUid() == identity {
			l.confirmer.want(a.GetPod())
		}
		return nil
	}
	d := podproof.Decide(a.GetPod().GetUid(), e)
	l.keyEvents.updateTerminating(a, d)
	if d.Kind == podproof.OutOfService && !l.w.isConfirmedOutOfService(e.NodeStatus) {
		l.confirmer.wantNode(e.NodeStatus.Name)
		return nil
	}
	o := newObservation(a, e, d, identity)
	if o.GetKind() == fsmpb.PodObservation_KIND_SEEN && a.GetNode() == "" && o.GetNode() != "" {
		// The pod's Kubernetes node is recorded only once, so wait until the UID of that node is
		// known.
		if known, needsRead := l.w.isNodeKnown(e); !known {
			if needsRead {
				l.confirmer.wantNode(o.GetNode())
			}
			return nil
		}
	}
	return o
}

// listedIdentity returns the identity of the connected Kubernetes cluster, or "" if no pods have
// been listed from it yet.
func (w *Watcher) listedIdentity() string {
	w.mu.RLock()
	defer w.mu.RUnlock()
	// The last entry is left out, because it watches Kubernetes nodes.
	for _, l := range w.listWatches[:len(w.listWatches)-1] {
		if l.synced {
			return w.identity
		}
	}
	return ""
}

// propose proposes the observations in batches of at most maxObservations.
func (l *controlLoop) propose(ctx context.Context, identity string, list []*fsmpb.PodObservation) error {
	for len(list) > 0 {
		n := min(len(list), maxObservations)
		for _, o := range list[:n] {
			o.WaitMs = uint64(l.w.cfg.RestAfterProof.Milliseconds()) //nolint:gosec // not negative
			if o.GetProof() != nil {
				o.Proof.By = "node " + l.w.cfg.Node
			}
		}
		value, err := l.session.Propose(ctx, &fsmpb.Command{
			Caller: fsmpb.ControllerCaller(auditName),
			Body:   fsmpb.BodyOf(&fsmpb.ObservePods{KubernetesUid: identity, Pods: list[:n]}),
		})
		if err != nil {
			return fmt.Errorf("propose the status of %d pods: %w", n, err)
		}
		now := time.Now()
		changed := value == fsm.ObservedPods(n)
		for _, o := range list[:n] {
			if !changed {
				l.proposed[observationKeyOf(o)] = now
			}
			l.logObservation(o)
		}
		list = list[n:]
	}
	return nil
}

func (l *controlLoop) logObservation(o *fsmpb.PodObservation) {
	pod := o.GetPod().FullName()
	switch o.GetKind() {
	case fsmpb.PodObservation_KIND_PROVEN:
		l.w.metrics.proof(o.GetProof().GetKind())
		l.w.log.Info("pod termination proven",
			"pod", pod, "uid", o.GetPod().GetUid(), "proof", o.GetProof().GetKind().String(),
			"seen", o.GetProof().GetDetail())
	case fsmpb.PodObservation_KIND_GONE:
		a := l.session.View().Allocation(o.GetPod().GetNamespace(), o.GetPod().GetName())
		// The keys of a pod that is gone normally go into quarantine. Keys that never left the
		// remote signer are freed at once instead, and the pod's allocation then no longer exists.
		if a.GetPod().GetUid() != o.GetPod().GetUid() {
			l.w.log.Info("keys freed",
				"pod", pod, "uid", o.GetPod().GetUid(), "code", o.GetCode(), "reason", o.GetDetail())
			return
		}
		l.w.log.Warn("keys quarantined", "pod", pod, "uid", o.GetPod().GetUid(),
			"code", o.GetCode(), "reason", o.GetDetail(), "ended by", quarantineEndAdvice(a))
	default:
		l.w.log.Debug("pod observed", "pod", pod, "uid", o.GetPod().GetUid(), "node", o.GetNode(), "code", o.GetCode())
	}
}

// wait waits for a change of the state or of pods.
func (l *controlLoop) wait(ctx context.Context, changed fsm.Changes) {
	ctx, stop := context.WithTimeout(ctx, min(maxPause, l.w.cfg.withdrawAfter))
	defer stop()
	var watching sync.WaitGroup
	watching.Go(func() {
		defer stop()
		select {
		case <-l.w.changed:
		case <-l.confirmer.answered:
		case <-ctx.Done():
		}
	})
	changed.Wait(ctx.Done())
	stop()
	watching.Wait()
}

// backoffAfter returns the backoff after the given number of consecutive failures, counted from 1.
func (c *Config) backoffAfter(failures int) time.Duration {
	return sleep.Jitter(sleep.PauseAfter(failures, c.RetryMin, c.RetryMax))
}
