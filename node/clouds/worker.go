package clouds

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/sleep"
)

// These constants limit the concurrent work in one Kubernetes cluster.
const (
	// requestSlots is how many CSRs are submitted at a time.
	requestSlots = 16
	// objectSlots is how many logical clouds have their Roles, quotas and similar objects applied
	// at a time.
	objectSlots = 8
)

// clusterWorker applies clouds to one Kubernetes cluster. Each cluster has its own worker, so that
// an unreachable cluster does not delay the others.
type clusterWorker struct {
	controller *Controller
	cfg        *Config
	log        *slog.Logger
	session    Session
	observer   *observer
	keys       *keyGenerator
	key        clusterKey
	route      route
	cancel     context.CancelFunc

	wake       chan struct{} // wake signals that the state may have changed.
	driftDue   chan struct{} // driftDue makes the next drift check run early.
	csrSlots   chan struct{} // csrSlots is the semaphore for submitting CSRs.
	applySlots chan struct{} // applySlots is the semaphore for applying objects.
	// withdrawalSlots is the semaphore for revoking access, which must not queue behind other work.
	withdrawalSlots chan struct{}

	mu        sync.Mutex
	renewing  []rowKey
	tasks     map[taskKey]*cloudTask
	connState connectionState
	// expectedCertificates counts the certificates that are about to be issued.
	expectedCertificates int
	idle                 chan struct{} // idle is closed while expectedCertificates is 0.
	namespaceLocks       map[string]*sync.Mutex
	reportedAt           map[rowKey]time.Time
	// rowsWithWaitReason marks the progress records (rows) that may say why their work is waiting.
	// The worker must clear that reason from the replicated state when the wait ends.
	rowsWithWaitReason map[rowKey]bool
	// otherClusterSeen makes the worker check all its progress records, to set or clear
	// CodeOtherCluster. That code means that the registered address now leads to a different
	// Kubernetes cluster.
	otherClusterSeen bool
	// drifted marks the progress records whose objects have drifted in Kubernetes and must be
	// applied again. The value is the record's generation when the drift was found.
	drifted map[rowKey]uint64
	// attempts has the latest attempt to apply each cloud that has team members, or for which a
	// person's request waits.
	attempts map[rowKey]lastAttempt
	// teamSizes has the number of members of each team, for the clouds that have teams.
	teamSizes map[rowKey]map[string]int
}

func newClusterWorker(r *controlLoop, key clusterKey) *clusterWorker {
	idle := make(chan struct{})
	close(idle)
	return &clusterWorker{
		controller:         r.controller,
		cfg:                &r.controller.cfg,
		session:            r.session,
		observer:           r.observer,
		keys:               r.keys,
		key:                key,
		log:                r.controller.log.With("cluster", key.String()),
		wake:               make(chan struct{}, 1),
		driftDue:           make(chan struct{}, 1),
		csrSlots:           make(chan struct{}, requestSlots),
		applySlots:         make(chan struct{}, objectSlots),
		withdrawalSlots:    make(chan struct{}, objectSlots),
		tasks:              make(map[taskKey]*cloudTask),
		connState:          newConnectionState(),
		idle:               idle,
		namespaceLocks:     make(map[string]*sync.Mutex),
		reportedAt:         make(map[rowKey]time.Time),
		rowsWithWaitReason: make(map[rowKey]bool),
		otherClusterSeen:   true,
		drifted:            make(map[rowKey]uint64),
		attempts:           make(map[rowKey]lastAttempt),
		teamSizes:          make(map[rowKey]map[string]int),
	}
}

// update makes the worker read the replicated state again. renewing lists the certificates that
// must be renewed.
func (w *clusterWorker) update(renewing []rowKey) {
	w.mu.Lock()
	w.renewing = renewing
	w.mu.Unlock()
	w.wakeUp()
}

func (w *clusterWorker) wakeUp() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *clusterWorker) registration() *fsmpb.KubernetesCluster {
	return w.session.View().KubernetesCluster(w.key.provider, w.key.name)
}

func (w directRoute) run(ctx context.Context) {
	var owned sync.WaitGroup
	defer owned.Wait()
	owned.Go(func() { w.keepConnected(ctx) })
	owned.Go(func() { w.reportReasons(ctx) })
	owned.Go(func() { w.reportHealth(ctx) })
	owned.Go(func() { w.checkDriftPeriodically(ctx) })
	for ctx.Err() == nil {
		began := time.Now()
		w.syncTasks(ctx, &owned)
		sleep.UnlessCalled(ctx, throttleFactor*time.Since(began), nil)
		select {
		case <-w.wake:
		case <-ctx.Done():
		}
	}
}

// syncTasks starts the tasks that are missing and cancels those that are no longer needed. It does
// not cancel a task that is recording its result, because that task ends on its own.
func (w directRoute) syncTasks(ctx context.Context, owned *sync.WaitGroup) {
	view := w.session.View()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.connState.reconnectIfReplaced(view.KubernetesCluster(w.key.provider, w.key.name).GetSealed())
	wanted := w.wantedLocked(view)
	for key, t := range w.tasks {
		if !wanted[key] && !t.recording {
			t.cancel()
		}
	}
	for key := range wanted {
		revision := w.rowIn(view, key.rowKey).GetWanted()
		if t := w.tasks[key]; t != nil {
			t.planChangedLocked(revision)
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		t := &cloudTask{
			worker:      w.clusterWorker,
			key:         key,
			cancel:      cancel,
			began:       time.Now(),
			planChanged: make(chan struct{}, 1),
			wanted:      revision,
		}
		w.tasks[key] = t
		owned.Go(func() {
			defer w.removeTask(t)
			t.run(ctx)
		})
	}
}

// wantedLocked returns the tasks that should exist.
func (w *clusterWorker) wantedLocked(view *fsm.View) map[taskKey]bool {
	wanted := make(map[taskKey]bool)
	now := w.cfg.Now()
	want := func(row *fsmpb.Certificate) {
		cloud := cloudOf(view, row)
		add := func(kind taskKind) { wanted[taskKey{rowKeyOf(row), kind, row.GetGeneration()}] = true }
		if wantsCertificate(row, cloud, now) {
			add(taskCertificate)
		}
		if wantsObjects(row, cloud) {
			add(taskObjects)
		}
		if wantsRemoval(row) {
			add(taskRemoval)
		}
	}
	for row := range view.OpenCertificates(w.key.provider, w.key.name) {
		want(row)
	}
	for _, key := range w.renewing {
		if row := w.rowIn(view, key); row != nil {
			want(row)
		}
	}
	for key, generation := range w.drifted {
		row := w.rowIn(view, key)
		if row.GetGeneration() != generation || row.GetRemoving() {
			delete(w.drifted, key)
			continue
		}
		wanted[taskKey{key, taskObjects, generation}] = true
	}
	return wanted
}

// removeTask removes a finished task, and wakes the worker to check for more work.
func (w *clusterWorker) removeTask(t *cloudTask) {
	t.cancel()
	w.mu.Lock()
	delete(w.tasks, t.key)
	w.mu.Unlock()
	w.wakeUp()
}

// whenIdle returns a channel that is closed once no certificate is about to be issued.
func (w *clusterWorker) whenIdle() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.idle
}

// row returns the latest state, the certificate record (row) with this key, and the cloud that the
// record belongs to.
func (w *clusterWorker) row(key rowKey) (*fsm.View, *fsmpb.Certificate, *fsmpb.LogicalCloud) {
	view := w.session.View()
	row := w.rowIn(view, key)
	return view, row, cloudOf(view, row)
}

// rowIn looks up a row, which records the progress of a logical cloud in one Kubernetes cluster. It
// returns nil if the row was deleted, or if the row's cluster reference no longer points to this
// worker's cluster.
func (w *clusterWorker) rowIn(view *fsm.View, key rowKey) *fsmpb.Certificate {
	row := view.CertificateFor(key.project, key.cloud, key.reference, key.user)
	if rowKeyOf(row) != key || clusterOf(row) != w.key {
		return nil
	}
	return row
}
