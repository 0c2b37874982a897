package clouds

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// An early drift check runs after Config.DriftCheckEvery / earlyCheckDivisor. Such a check is
	// scheduled when a leadership session begins, and after a cloud was changed or removed.
	earlyCheckDivisor = 4
	// keepRequestsFor is how long finished CSRs are kept for inspection.
	keepRequestsFor = 5 * time.Minute
)

// checkDriftSoon makes the next drift check run earlier than usual (see earlyCheckDivisor).
func (w *clusterWorker) checkDriftSoon() {
	select {
	case w.driftDue <- struct{}{}:
	default:
	}
}

// checkDriftPeriodically runs drift checks until ctx ends. The checks find objects that other
// parties changed or deleted. They also find objects that a former leader applied late because its
// process had been paused.
func (w *clusterWorker) checkDriftPeriodically(ctx context.Context) {
	every := w.cfg.DriftCheckEvery
	sleep.UnlessCalled(ctx, every/earlyCheckDivisor, nil)
	for ctx.Err() == nil {
		c, err := w.awaitConnection(ctx)
		if err != nil {
			return
		}
		result := "done"
		if err := w.checkDrift(ctx, c); err != nil && ctx.Err() == nil {
			result = "cut-off"
			w.log.Warn("drift check interrupted", "error", err)
		}
		w.controller.metrics.driftChecks.WithLabelValues(result).Inc()
		next := time.Now().Add(every*3/4 + rand.N(every/2+1)) //nolint:gosec // no secret
		if !sleep.UnlessCalled(ctx, time.Until(next), w.driftDue) {
			sleep.UnlessCalled(ctx, min(every/earlyCheckDivisor, time.Until(next)), nil)
		}
	}
}

// checkDrift deletes unused objects, and schedules missing or changed ones to be applied again. It
// lists the cluster's objects before it reads the desired state, so that a newly created object is
// not mistaken for an unused one.
func (w *clusterWorker) checkDrift(ctx context.Context, c *clusterConnection) error {
	before := w.session.View()
	found, err := c.inventory(ctx, before.Meta().GetClusterId())
	if err != nil {
		return err
	}
	view := w.session.View()
	d := &driftCheck{
		worker:         w,
		c:              c,
		before:         before,
		maxGeneration:  view.Meta().GetGeneration(),
		policyObjects:  make(map[objectID]policyObject),
		rows:           make(map[objectID]*fsmpb.Certificate),
		requests:       make(map[string]bool),
		live:           make(map[string]bool),
		usedNamespaces: make(map[string]bool),
		accounts:       found.accountsByCloud(),
		members:        make(map[string]bool),
	}
	w.rowsInCluster(view, func(row *fsmpb.Certificate, _ clusterMatch) { d.addExpected(view, row) })
	d.reapplyDrifted(found)
	d.checkClouds(ctx, view, found)
	// Controller.Check creates test CSRs that belong to no cloud and have generation 0. Mark that
	// generation as in use, so that these CSRs are not deleted at once.
	d.live[generationID(ownerOf(view, nil).CloudID(), 0)] = true
	return errors.Join(d.deleteUnused(ctx, view, found), d.deleteRequests(ctx, found),
		d.noteOwners(ctx, view, found), d.releaseNamespaces(ctx, found))
}

// driftCheck holds what one drift check expects to find in a cluster.
type driftCheck struct {
	worker *clusterWorker
	c      *clusterConnection
	before *fsm.View // before is the state before the cluster was read.
	// maxGeneration is the highest generation number given to any cloud so far.
	maxGeneration uint64
	policyObjects map[objectID]policyObject
	// rows maps each desired object to its cloud's progress record.
	rows map[objectID]*fsmpb.Certificate
	// requests has the names of the CSRs that are still awaited.
	requests map[string]bool
	// live has the generationID of each generation that is in use.
	live map[string]bool
	// usedNamespaces are in use or being removed by a task.
	usedNamespaces map[string]bool
	// accounts has the service accounts that were found, by the ID of their cloud.
	accounts map[string][]metav1.Object
	// members has the names of the accounts that belong to members of a team.
	members map[string]bool
}

func generationID(cloudID string, generation uint64) string {
	return fmt.Sprint(cloudID, " ", generation)
}

// addExpected adds the namespace, generation, CSR and objects that a progress record (row) calls
// for.
func (d *driftCheck) addExpected(view *fsm.View, row *fsmpb.Certificate) {
	cloud := cloudOf(view, row)
	if wantsRemoval(row) {
		d.usedNamespaces[cloud.GetNamespace()] = true
	}
	if row.GetRemoving() || !fsm.IsUp(cloud) || cloud.GetGeneration() != row.GetGeneration() {
		return
	}
	who := ownerOf(view, row)
	d.usedNamespaces[cloud.GetNamespace()] = true
	d.live[generationID(who.CloudID(), row.GetGeneration())] = true
	if row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED ||
		row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED {
		d.requests[row.GetRequestName()] = true
	}
	if row.GetUserOnly() || rsyncOf(view, clusterOf(row)) != nil {
		return
	}
	accounts := newAccountRoster(view, row, d.worker.cfg.Now())
	maps.Copy(d.members, accounts.addMembers(d.accounts[who.CloudID()]))
	d.worker.countMembers(row, accounts)
	list, err := policyObjects(who, cloud, accounts)
	if err != nil {
		return // An invalid plan was never applied, so it has no objects.
	}
	for _, p := range list {
		if d.rows[p.objectID] == nil || clusterOf(row) == d.worker.key {
			d.policyObjects[p.objectID] = p
			d.rows[p.objectID] = row
		}
	}
}

// reapplyDrifted looks for planned objects that are missing from the cluster or were changed there.
// It schedules the plans of the affected clouds to be applied again.
func (d *driftCheck) reapplyDrifted(found *inventory) {
	for id, p := range d.policyObjects {
		row := d.rows[id]
		if !d.wasApplied(row) {
			continue
		}
		if o := found.policyObjects[id]; o == nil || !p.matches(o) {
			d.worker.log.Warn("reapplying missing or changed object",
				"object", id.String(), "certificate", rowKeyOf(row).String(), "missing", o == nil)
			d.worker.controller.metrics.driftObjects.WithLabelValues("applied-again").Inc()
			d.worker.scheduleReapply(row)
		}
	}
}

// wasApplied reports whether the current plan of the row's cloud had already been applied when this
// drift check began.
func (d *driftCheck) wasApplied(row *fsmpb.Certificate) bool {
	return row.GetWanted() != 0 && d.worker.rowIn(d.before, rowKeyOf(row)).GetApplied() == row.GetWanted()
}

// checkClouds schedules a cloud's plan to be applied again if its namespace's labels or annotations
// have drifted, its last repair has failed, or the recorded notes for the operator (see
// clusterWorker.remarks) are out of date.
func (d *driftCheck) checkClouds(ctx context.Context, view *fsm.View, found *inventory) {
	have := make(map[string]*core.Namespace)
	for _, n := range found.namespaces {
		have[n.Name] = n
	}
	for row := range view.CertificatesOn(d.worker.key.provider, d.worker.key.name) {
		if !d.wasApplied(row) {
			continue
		}
		cloud := cloudOf(view, row)
		n := have[cloud.GetNamespace()]
		planned := plannedMeta(cloud)
		labeled := n != nil && planned.isSetOn(n) && planned.labels[labelDefaultLevel] == ""
		// A differing label is not always drift: another cloud in the same namespace may set the
		// label to another value. So compare again with the merged labels of all clouds in the
		// namespace.
		if n != nil && !labeled {
			merged, _ := d.worker.mergedNamespaceMeta(view, cloud.GetNamespace())
			merged.applyDefaultLevel(n)
			labeled = merged.isSetOn(n)
		}
		if !labeled || repairFails(row) || !slices.Equal(d.worker.remarks(ctx, d.c, view, row, n), row.GetRemarks()) {
			d.worker.scheduleReapply(row)
		}
	}
}

// scheduleReapply schedules an applied plan to be applied again.
func (w *clusterWorker) scheduleReapply(row *fsmpb.Certificate) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.drifted[rowKeyOf(row)] = row.GetGeneration()
	w.wakeUp()
}

// hasDrifted reports whether a drift check has scheduled the plan of the row's cloud to be applied
// again.
func (w *clusterWorker) hasDrifted(row *fsmpb.Certificate) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	generation, drifted := w.drifted[rowKeyOf(row)]
	return drifted && generation == row.GetGeneration()
}

// clearDrifted undoes scheduleReapply after the plan was applied again.
func (w *clusterWorker) clearDrifted(row *fsmpb.Certificate) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.drifted, rowKeyOf(row))
}

// isNewer reports whether an object is newer than the replicated state: its generation label is
// higher than any generation that the state has assigned. This happens after the restore of a
// backup that is older than the object. Such an object may still be in use.
func (d *driftCheck) isNewer(id objectID, o metav1.Object) bool {
	if generationOf(o) <= d.maxGeneration {
		return false
	}
	d.worker.log.Warn(
		"skipping object that is newer than the cluster state", "object", id.String(), "generation", generationOf(o))
	d.worker.controller.metrics.driftObjects.WithLabelValues("left-alone").Inc()
	return true
}

// delete deletes an object, unless it is newer than the replicated state (see isNewer) or has
// changed since it was listed.
func (d *driftCheck) delete(ctx context.Context, id objectID, o metav1.Object) error {
	if d.isNewer(id, o) {
		return nil
	}
	err := d.c.deleteObject(ctx, id, o)
	if apierrors.IsConflict(err) {
		d.worker.checkDriftSoon()
		return nil
	}
	if err == nil {
		d.worker.log.Info("unused object deleted", "object", id.String(), "generation", generationOf(o))
		d.worker.controller.metrics.driftObjects.WithLabelValues("deleted").Inc()
	}
	return err
}

func (d *driftCheck) deleteUnused(ctx context.Context, view *fsm.View, found *inventory) error {
	var errs []error
	// The objects that grant access are deleted first.
	for _, kind := range resources {
		for id, o := range found.policyObjects {
			if id.resource == kind && !d.keepsObject(view, id, o) {
				errs = append(errs, d.delete(ctx, id, o))
			}
		}
	}
	return mainError(errs)
}

// keepsObject reports whether an object stays in the cluster. Planned objects and the service
// accounts of team members stay. The exception is a planned service account for which a suspended
// person has a token. That account is deleted and then created again from the plan, because the old
// tokens are not valid for the new account.
func (d *driftCheck) keepsObject(view *fsm.View, id objectID, o metav1.Object) bool {
	_, planned := d.policyObjects[id]
	if id.resource != serviceAccounts {
		return planned
	}
	return d.members[id.name] || (planned && !isOfSuspendedPerson(view, o))
}

// deleteRequests deletes the CSRs that no task waits for. A CSR whose generation is no longer in
// use is deleted at once. Any other is kept until it is keepRequestsFor old.
func (d *driftCheck) deleteRequests(ctx context.Context, found *inventory) error {
	var errs []error
	for _, r := range found.requests {
		live := d.live[generationID(r.Labels[certificate.LabelCloud], generationOf(r))]
		recent := live && time.Since(r.CreationTimestamp.Time) < keepRequestsFor
		if d.requests[r.Name] || recent {
			continue
		}
		errs = append(errs, d.delete(ctx, objectID{requestsResource, "", r.Name}, r))
	}
	return mainError(errs)
}

// noteOwners does not wait for the removal of a cloud, because a cloud can be deleted while its
// Kubernetes cluster is unreachable.
func (d *driftCheck) noteOwners(ctx context.Context, view *fsm.View, found *inventory) error {
	var errs []error
	for _, n := range found.namespaces {
		if !d.usedNamespaces[n.Name] || !lacksOwner(view, n) {
			continue
		}
		unlock := d.worker.lockNamespace(n.Name)
		_, err := d.worker.noteMissingOwner(ctx, d.c, d.worker.session.View(), n)
		unlock()
		if !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
			errs = append(errs, err)
		}
	}
	return mainError(errs)
}

func (d *driftCheck) releaseNamespaces(ctx context.Context, found *inventory) error {
	var errs []error
	for _, n := range found.namespaces {
		if d.usedNamespaces[n.Name] || n.DeletionTimestamp != nil || d.mayHaveBeenKept(n) {
			continue
		}
		_, err := d.worker.releaseNamespace(ctx, d.c, n.Name, false)
		if err != nil && explain(err).code != CodeNamespaceTerminating {
			errs = append(errs, err)
		}
	}
	return mainError(errs)
}

// mayHaveBeenKept reports whether we created a namespace, but the state cannot rule out that an
// operator asked to keep it. Such a request is stored with a cluster's registration, so each
// registration knows only about its own namespaces. The registration that created this namespace
// may since have been deleted, or moved to another cluster.
func (d *driftCheck) mayHaveBeenKept(n *core.Namespace) bool {
	view := d.worker.session.View()
	cluster := view.KubernetesCluster(d.worker.key.provider, d.worker.key.name)
	ours := n.Annotations[annotationCreatedBy] == view.Meta().GetClusterId()
	viaThisRegistration := n.Annotations[annotationRegistration] == d.worker.key.String()
	return ours && (!viaThisRegistration || cluster == nil || view.MayHaveKept(cluster, generationOf(n)))
}
