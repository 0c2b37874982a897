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
	// soonPart is a divisor: an early drift check runs after Config.DriftCheckEvery / soonPart. Such a check is scheduled when
	// a leadership session begins, and after a cloud was changed or removed.
	soonPart = 4
	// keepRequestsFor is how long finished CSRs are kept for inspection.
	keepRequestsFor = 5 * time.Minute
)

// checkDriftSoon makes the next drift check run earlier than usual (see soonPart).
func (w *worker) checkDriftSoon() {
	select {
	case w.driftDue <- struct{}{}:
	default:
	}
}

// checkDriftPeriodically runs drift checks until ctx ends. The checks find objects that other parties changed or deleted.
// They also find objects that a former leader applied late because its process had been paused.
func (w *worker) checkDriftPeriodically(ctx context.Context) {
	every := w.cfg.DriftCheckEvery
	sleep.UnlessCalled(ctx, every/soonPart, nil)
	for ctx.Err() == nil {
		c, err := w.connected(ctx)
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
			sleep.UnlessCalled(ctx, min(every/soonPart, time.Until(next)), nil)
		}
	}
}

// checkDrift deletes unused objects, and schedules missing or changed ones to be applied again. It lists the cluster's
// objects before it reads the desired state, so that a newly created object is not mistaken for an unused one.
func (w *worker) checkDrift(ctx context.Context, c *connection) error {
	before := w.session.View()
	found, err := c.inventory(ctx, before.Meta().GetClusterId())
	if err != nil {
		return err
	}
	view := w.session.View()
	s := &driftCheck{
		worker: w, c: c, before: before, upTo: view.Meta().GetGeneration(), policyObjects: make(map[objectID]policyObject),
		rows:     make(map[objectID]*fsmpb.Certificate),
		requests: make(map[string]bool), live: make(map[string]bool), usedNamespaces: make(map[string]bool),
		accounts: found.accountsByCloud(), members: make(map[string]bool),
	}
	w.rowsInCluster(view, func(row *fsmpb.Certificate, _ clusterMatch) { s.want(view, row) })
	s.reapplyDrifted(found)
	s.checkClouds(ctx, view, found)
	// Controller.Check creates test CSRs that belong to no cloud and have generation 0. Mark that generation as in use, so
	// that these CSRs are not deleted at once.
	s.live[generationID(owner(view, nil).CloudID(), 0)] = true
	return errors.Join(s.deleteUnused(ctx, view, found), s.deleteRequests(ctx, found), s.releaseNamespaces(ctx, found))
}

// driftCheck holds what one drift check expects to find in a cluster.
type driftCheck struct {
	worker         *worker
	c              *connection
	before         *fsm.View // before is the state before the cluster was read.
	upTo           uint64    // upTo is the highest generation number given to any cloud so far.
	policyObjects  map[objectID]policyObject
	rows           map[objectID]*fsmpb.Certificate // rows maps each desired object to its cloud's progress record.
	requests       map[string]bool                 // requests has the names of the CSRs that are still awaited.
	live           map[string]bool                 // live has the generationID of each generation that is in use.
	usedNamespaces map[string]bool                 // usedNamespaces are in use or being removed by a task.
	accounts       map[string][]metav1.Object      // accounts has the service accounts that were found, by the ID of their cloud.
	members        map[string]bool                 // members has the names of those that belong to a team.
}

func generationID(cloudID string, generation uint64) string {
	return fmt.Sprint(cloudID, " ", generation)
}

func (s *driftCheck) want(view *fsm.View, row *fsmpb.Certificate) {
	cloud := cloudOf(view, row)
	if wantsRemoval(row) {
		s.usedNamespaces[cloud.GetNamespace()] = true
	}
	if row.GetRemoving() || !fsm.IsUp(cloud) || cloud.GetGeneration() != row.GetGeneration() {
		return
	}
	who := owner(view, row)
	s.usedNamespaces[cloud.GetNamespace()] = true
	s.live[generationID(who.CloudID(), row.GetGeneration())] = true
	if row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED ||
		row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED {
		s.requests[row.GetRequestName()] = true
	}
	if row.GetUserOnly() || rsyncOf(view, clusterOf(row)) != nil {
		return
	}
	accounts := newRoster(view, row, s.worker.cfg.Now())
	maps.Copy(s.members, accounts.addMembers(s.accounts[who.CloudID()]))
	s.worker.countMembers(row, accounts)
	list, err := policyObjects(who, cloud, accounts)
	if err != nil {
		return // An invalid plan was never applied, so it has no objects.
	}
	for _, p := range list {
		if s.rows[p.objectID] == nil || clusterOf(row) == s.worker.key {
			s.policyObjects[p.objectID] = p
			s.rows[p.objectID] = row
		}
	}
}

// reapplyDrifted looks for planned objects that are missing from the cluster or were changed there. It schedules the plans
// of the affected clouds to be applied again.
func (s *driftCheck) reapplyDrifted(found *inventory) {
	for id, p := range s.policyObjects {
		row := s.rows[id]
		if !s.wasApplied(row) {
			continue
		}
		if o := found.policyObjects[id]; o == nil || !p.matches(o) {
			s.worker.log.Warn("reapplying missing or changed object", "object", id.String(), "certificate", keyOf(row).String(), "missing", o == nil)
			s.worker.controller.metrics.driftObjects.WithLabelValues("applied-again").Inc()
			s.worker.scheduleReapply(row)
		}
	}
}

// wasApplied reports whether the current plan of the row's cloud had already been applied when this drift check began.
func (s *driftCheck) wasApplied(row *fsmpb.Certificate) bool {
	return row.GetWanted() != 0 && s.worker.rowIn(s.before, keyOf(row)).GetApplied() == row.GetWanted()
}

// checkClouds schedules a cloud's plan to be applied again if its namespace's labels or annotations have drifted, its last repair
// has failed, or the recorded notes for the operator (see worker.remarks) are out of date.
func (s *driftCheck) checkClouds(ctx context.Context, view *fsm.View, found *inventory) {
	have := make(map[string]*core.Namespace)
	for _, n := range found.namespaces {
		have[n.Name] = n
	}
	for row := range view.CertificatesOn(s.worker.key.provider, s.worker.key.name) {
		if !s.wasApplied(row) {
			continue
		}
		cloud := cloudOf(view, row)
		n := have[cloud.GetNamespace()]
		labeled := n != nil && plannedMeta(cloud).isSetOn(n)
		// A differing label is not always drift: another cloud in the same namespace may set the label to another value. So
		// compare again with the merged labels of all clouds in the namespace.
		if n != nil && !labeled {
			merged, _ := s.worker.namespaceUse(view, cloud.GetNamespace())
			labeled = merged.isSetOn(n)
		}
		if !labeled || repairFails(row) || !slices.Equal(s.worker.remarks(ctx, s.c, view, row, n), row.GetRemarks()) {
			s.worker.scheduleReapply(row)
		}
	}
}

// scheduleReapply schedules an applied plan to be applied again.
func (w *worker) scheduleReapply(row *fsmpb.Certificate) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.drifted[keyOf(row)] = row.GetGeneration()
	w.poke()
}

// hasDrifted reports whether a drift check has scheduled the plan of the row's cloud to be applied again.
func (w *worker) hasDrifted(row *fsmpb.Certificate) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	generation, drifted := w.drifted[keyOf(row)]
	return drifted && generation == row.GetGeneration()
}

// clearDrifted undoes scheduleReapply after the plan was applied again.
func (w *worker) clearDrifted(row *fsmpb.Certificate) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.drifted, keyOf(row))
}

// isNewer reports whether an object is newer than the replicated state: its generation label is higher than any generation
// that the state has assigned. This happens after the restore of a backup that is older than the object. Such an object may
// still be in use.
func (s *driftCheck) isNewer(id objectID, o metav1.Object) bool {
	if generationOf(o) <= s.upTo {
		return false
	}
	s.worker.log.Warn("skipped: created by a newer cluster state", "object", id.String(), "generation", generationOf(o))
	s.worker.controller.metrics.driftObjects.WithLabelValues("left-alone").Inc()
	return true
}

// delete deletes an object, unless it is newer than the replicated state (see isNewer) or has changed since it was listed.
func (s *driftCheck) delete(ctx context.Context, id objectID, o metav1.Object) error {
	if s.isNewer(id, o) {
		return nil
	}
	err := s.c.deleteObject(ctx, id, o)
	if apierrors.IsConflict(err) {
		s.worker.checkDriftSoon()
		return nil
	}
	if err == nil {
		s.worker.log.Info("unused object deleted", "object", id.String(), "generation", generationOf(o))
		s.worker.controller.metrics.driftObjects.WithLabelValues("deleted").Inc()
	}
	return err
}

func (s *driftCheck) deleteUnused(ctx context.Context, view *fsm.View, found *inventory) error {
	var errs []error
	// The objects that grant access are deleted first.
	for _, of := range resources {
		for id, o := range found.policyObjects {
			if id.resource == of && !s.keeps(view, id, o) {
				errs = append(errs, s.delete(ctx, id, o))
			}
		}
	}
	return mainError(errs)
}

// keeps is false for an account of the plan if a suspended person has a token for it. The plan then creates it again, and the old
// tokens do not fit the new account.
func (s *driftCheck) keeps(view *fsm.View, id objectID, o metav1.Object) bool {
	_, planned := s.policyObjects[id]
	if id.resource != serviceAccounts {
		return planned
	}
	return s.members[id.name] || (planned && !isOfSuspendedPerson(view, o))
}

// deleteRequests deletes the CSRs that no task waits for. A CSR whose generation is no longer in use is deleted at once. Any
// other is kept until it is keepRequestsFor old.
func (s *driftCheck) deleteRequests(ctx context.Context, found *inventory) error {
	var errs []error
	for _, r := range found.requests {
		live := s.live[generationID(r.Labels[certificate.LabelCloud], generationOf(r))]
		recent := live && time.Since(r.CreationTimestamp.Time) < keepRequestsFor
		if s.requests[r.Name] || recent {
			continue
		}
		errs = append(errs, s.delete(ctx, objectID{requestsResource, "", r.Name}, r))
	}
	return mainError(errs)
}

func (s *driftCheck) releaseNamespaces(ctx context.Context, found *inventory) error {
	var errs []error
	for _, n := range found.namespaces {
		if s.usedNamespaces[n.Name] || n.DeletionTimestamp != nil || s.mayHaveBeenKept(n) {
			continue
		}
		if _, err := s.worker.releaseNamespace(ctx, s.c, n.Name); err != nil && explain(err).code != CodeNamespaceTerminating {
			errs = append(errs, err)
		}
	}
	return mainError(errs)
}

// mayHaveBeenKept reports whether we created a namespace, and the state cannot tell whether anybody wanted it deleted. A
// registration knows that only about its own namespaces: another one may have been deleted, or moved to another cluster.
func (s *driftCheck) mayHaveBeenKept(n *core.Namespace) bool {
	view := s.worker.session.View()
	cluster := view.KubernetesCluster(s.worker.key.provider, s.worker.key.name)
	ours := n.Annotations[annotationCreatedBy] == view.Meta().GetClusterId()
	throughThis := n.Annotations[annotationRegistration] == s.worker.key.String()
	return ours && (!throughThis || cluster == nil || view.MayHaveKept(cluster, generationOf(n)))
}
