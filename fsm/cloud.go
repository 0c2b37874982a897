package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// maxActions is how many past actions a cloud keeps.
const maxActions = 32

var actionTexts = map[fsmpb.ActOnCloud_Action]string{
	fsmpb.ActOnCloud_ACTION_INSTANTIATE: "instantiate",
	fsmpb.ActOnCloud_ACTION_UPDATE:      "update",
	fsmpb.ActOnCloud_ACTION_TERMINATE:   "terminate",
	fsmpb.ActOnCloud_ACTION_ROTATE_KEY:  "rotate-key",
	fsmpb.ActOnCloud_ACTION_STOP:        "stop",
}

// cloudAction returns the audit action of the command. A test checks that each one is declared.
func cloudAction(c *fsmpb.ActOnCloud) auditaction.Action {
	return auditaction.Named("cloud." + actionTexts[c.GetAction()])
}

// statesForAction lists the states in which each action is possible.
var statesForAction = map[fsmpb.ActOnCloud_Action][]fsmpb.CloudState{
	fsmpb.ActOnCloud_ACTION_INSTANTIATE: {
		fsmpb.CloudState_CLOUD_STATE_CREATED, fsmpb.CloudState_CLOUD_STATE_TERMINATED,
	},
	fsmpb.ActOnCloud_ACTION_UPDATE:     upStates,
	fsmpb.ActOnCloud_ACTION_ROTATE_KEY: upStates,
	fsmpb.ActOnCloud_ACTION_STOP: append(slices.Clone(upStates),
		fsmpb.CloudState_CLOUD_STATE_TERMINATING, fsmpb.CloudState_CLOUD_STATE_TERMINATED,
		fsmpb.CloudState_CLOUD_STATE_TERMINATE_FAILED),
	fsmpb.ActOnCloud_ACTION_TERMINATE: append(slices.Clone(upStates), fsmpb.CloudState_CLOUD_STATE_TERMINATE_FAILED),
}

// upStates are the states of a cloud that has been applied to its Kubernetes clusters, or is being
// applied.
var upStates = []fsmpb.CloudState{
	fsmpb.CloudState_CLOUD_STATE_INSTANTIATING, fsmpb.CloudState_CLOUD_STATE_INSTANTIATED,
	fsmpb.CloudState_CLOUD_STATE_INSTANTIATE_FAILED,
}

// IsUp reports whether a cloud has been applied to its Kubernetes clusters, or is being applied.
func IsUp(c *fsmpb.LogicalCloud) bool { return slices.Contains(upStates, c.GetState()) }

// isLive reports whether a cloud is up or is being terminated.
func isLive(c *fsmpb.LogicalCloud) bool {
	return IsUp(c) || c.GetState() == fsmpb.CloudState_CLOUD_STATE_TERMINATING
}

var stateTexts = map[fsmpb.CloudState]string{
	fsmpb.CloudState_CLOUD_STATE_CREATED:            "Created",
	fsmpb.CloudState_CLOUD_STATE_INSTANTIATING:      "Instantiating",
	fsmpb.CloudState_CLOUD_STATE_INSTANTIATED:       "Instantiated",
	fsmpb.CloudState_CLOUD_STATE_INSTANTIATE_FAILED: "InstantiateFailed",
	fsmpb.CloudState_CLOUD_STATE_TERMINATING:        "Terminating",
	fsmpb.CloudState_CLOUD_STATE_TERMINATED:         "Terminated",
	fsmpb.CloudState_CLOUD_STATE_TERMINATE_FAILED:   "TerminateFailed",
}

// StateText returns a cloud's state as the API spells it.
func StateText(s fsmpb.CloudState) string { return stateTexts[s] }

func statesText(states []fsmpb.CloudState) string {
	names := make([]string, len(states))
	for i, s := range states {
		names[i] = StateText(s)
	}
	return strings.Join(names, " or ")
}

func stateText(c *fsmpb.LogicalCloud) string { return StateText(c.GetState()) }

// copyCloud returns a shallow copy of a cloud's row, and the cloud in that copy. Nested messages
// are shared with the original, so they must be replaced and not modified.
func copyCloud(o *fsmpb.Object) (*fsmpb.Object, *fsmpb.LogicalCloud) {
	old := o.GetCloud()
	c := &fsmpb.LogicalCloud{
		Project:           old.GetProject(),
		Metadata:          old.GetMetadata(),
		Namespace:         old.GetNamespace(),
		Labels:            old.GetLabels(),
		User:              old.GetUser(),
		Algorithm:         old.GetAlgorithm(),
		ExpirationSeconds: old.GetExpirationSeconds(),
		State:             old.GetState(),
		Generation:        old.GetGeneration(),
		Plan:              old.GetPlan(),
		Key:               old.GetKey(),
		Actions:           old.GetActions(),
		SinceMs:           old.GetSinceMs(),
		Users:             old.GetUsers(),
		Groups:            old.GetGroups(),
		ClusterRoles:      old.GetClusterRoles(),
		Admin:             old.GetAdmin(),
		DefaultRequests:   old.GetDefaultRequests(),
		DefaultLimits:     old.GetDefaultLimits(),
		Annotations:       old.GetAnnotations(),
		DeleteNamespace:   old.GetDeleteNamespace(),
		KeepNamespace:     old.GetKeepNamespace(),
		Identities:        old.GetIdentities(),
		Disputed:          old.GetDisputed(),
		NamespaceGrants:   old.GetNamespaceGrants(),
	}
	return &fsmpb.Object{
		Kind:          &fsmpb.Object_Cloud{Cloud: c},
		CreatedWith:   o.GetCreatedWith(),
		CreatedWallMs: o.GetCreatedWallMs(),
	}, c
}

func (w cloudTxn) nextGeneration() uint64 {
	w.meta.Generation++
	return w.meta.GetGeneration()
}

// generationStep is how far the counter Meta.Generation advances when a logical cloud is
// instantiated or has its key rotated. Each of these actions needs two new numbers: first a
// revision for the cloud's plan, and then a generation for the cloud.
const generationStep = 2

// actOnCloud starts an operator's action on a cloud. The result is the resulting
// [*fsmpb.LogicalCloud].
func (w cloudTxn) actOnCloud(a *fsmpb.ActOnCloud) Result {
	o := w.cloud(a.GetProject(), a.GetCloud())
	if refusal := cmp.Or(w.requireLevel(fieldsLevel(w.cmd)), checkAction(a, o)); refusal != nil {
		return Result{Refusal: refusal}
	}
	next, c := copyCloud(o)
	c.NamespaceGrants = w.grantsFor(c, a.GetNamespaceChoice())
	var refusal *Refusal
	switch a.GetAction() {
	case fsmpb.ActOnCloud_ACTION_INSTANTIATE:
		c.Plan, refusal = w.buildPlan(c)
		if refusal == nil {
			w.beginGeneration(c)
		}
	case fsmpb.ActOnCloud_ACTION_UPDATE:
		c.Plan, refusal = w.buildPlan(c)
		if refusal == nil {
			w.applyPlan(c, PlannedSettings(o.GetCloud()))
		}
	case fsmpb.ActOnCloud_ACTION_ROTATE_KEY:
		c.Plan = planWithRevision(c.GetPlan(), w.nextGeneration())
		w.beginGeneration(c)
	case fsmpb.ActOnCloud_ACTION_TERMINATE:
		w.terminate(c)
	case fsmpb.ActOnCloud_ACTION_STOP:
		refusal = w.stopCloudAction(c)
	}
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	keepsNamespace := a.GetKeepNamespace() || c.GetKeepNamespace()
	if slices.Contains(settlingActions, a.GetAction()) {
		// A cloud is disputed if a restore found that the backup and the replaced state disagree
		// about it. A termination applies neither version, so it keeps the cloud's namespace.
		keepsNamespace = keepsNamespace || (c.GetDisputed() != nil && !IsUp(c))
		// The next instantiation would apply the backup's objects, so a termination decides nothing
		// about them.
		if IsUp(c) || !WithholdsParts(c) || !w.follows(disputesOutlastTerminations) {
			c.Disputed = nil
		}
	}
	w.appendAction(c, actionTexts[a.GetAction()])
	w.dropRowsKeptForRemarks(c)
	w.adoptNamespaces(c, a)
	w.putObject(next)
	w.updateCloudState(a.GetProject(), a.GetCloud())
	w.record(cloudAction(a), objectPath(o),
		fmt.Sprintf("generation %d, revision %d", c.GetGeneration(), c.GetPlan().GetRevision()))
	if keepsNamespace {
		w.keepNamespace(c)
	} else if a.GetDeleteNamespace() {
		w.orderDeletion(c)
	}
	if k := a.GetKey(); k != nil && k.GetProject() == a.GetProject() && k.GetCloud() == a.GetCloud() {
		// The command carries a new private key for the cloud. If that key is refused, the action
		// still succeeds, because the leader's controller then generates another key.
		_ = w.installCloudKey(k)
	}
	return Result{Value: w.cloud(a.GetProject(), a.GetCloud()).GetCloud()}
}

func checkAction(a *fsmpb.ActOnCloud, o *fsmpb.Object) *Refusal {
	from, known := statesForAction[a.GetAction()]
	if a.GetAction() == fsmpb.ActOnCloud_ACTION_TERMINATE && (a.GetKeepNamespace() || a.GetDeleteNamespace()) {
		// During a termination, an operator can still decide about the namespace in the Kubernetes
		// clusters from which the cloud has not been removed yet.
		from = append(slices.Clone(from), fsmpb.CloudState_CLOUD_STATE_TERMINATING)
	}
	if a.GetAction() == fsmpb.ActOnCloud_ACTION_TERMINATE && o.GetCloud().GetDisputed() != nil {
		// A restore does not undo a termination, but marks the cloud as disputed. An operator
		// settles that dispute by terminating the cloud again.
		from = append(slices.Clone(from), fsmpb.CloudState_CLOUD_STATE_TERMINATING,
			fsmpb.CloudState_CLOUD_STATE_TERMINATED)
	}
	switch {
	case !known:
		return refuseCloudActionUnknown(a.GetAction())
	case o == nil:
		return refuseCloudUnknown(a.GetProject(), a.GetCloud())
	case !slices.Contains(from, o.GetCloud().GetState()):
		return refuseCloudActionNotPossible(objectText(o), stateText(o.GetCloud()),
			actionTexts[a.GetAction()], statesText(from))
	case o.GetCloud().GetAdmin() && a.GetAction() == fsmpb.ActOnCloud_ACTION_ROTATE_KEY:
		return refuseCloudLevel0WrongState(a.GetProject(), a.GetCloud(), "key")
	}
	return nil
}

// stopCloudAction marks a logical cloud's unfinished instantiation or termination as failed. This
// allows the cloud to be deleted even if one of its Kubernetes clusters is unreachable. The leader
// keeps retrying the action until the cloud is deleted.
func (w cloudTxn) stopCloudAction(c *fsmpb.LogicalCloud) *Refusal {
	switch past := c.GetActions(); {
	case len(past) > 0 && past[len(past)-1].GetAction() == actionTexts[fsmpb.ActOnCloud_ACTION_STOP]:
		return refuseCloudStopped(c.GetProject(), c.GetMetadata().GetName())
	case c.GetState() == fsmpb.CloudState_CLOUD_STATE_INSTANTIATING:
		w.setCloudState(c, fsmpb.CloudState_CLOUD_STATE_INSTANTIATE_FAILED)
	case c.GetState() == fsmpb.CloudState_CLOUD_STATE_TERMINATING:
		w.setCloudState(c, fsmpb.CloudState_CLOUD_STATE_TERMINATE_FAILED)
	}
	return nil
}

func (w cloudTxn) appendAction(c *fsmpb.LogicalCloud, action string) {
	past := c.GetActions()
	c.Actions = append(slices.Clone(past[max(0, len(past)-maxActions+1):]), &fsmpb.CloudAction{
		Action: action, Revision: c.GetPlan().GetRevision(), Generation: c.GetGeneration(),
		WallMs: w.cmd.GetWallMs(), By: truncate(w.cmd.GetCaller().GetName()),
	})
}

func (w cloudTxn) setCloudState(c *fsmpb.LogicalCloud, s fsmpb.CloudState) {
	c.State = s
	c.SinceMs = w.meta.GetClusterTimeMs()
}

// updateCloudState recomputes a logical cloud's state from its progress in each Kubernetes cluster,
// and stores the state if it has changed.
func (w cloudTxn) updateCloudState(project, name string) {
	o := w.cloud(project, name)
	state := w.cloudState(o.GetCloud())
	if o == nil || state == o.GetCloud().GetState() {
		return
	}
	next, c := copyCloud(o)
	w.setCloudState(c, state)
	w.putObject(next)
	w.record(auditaction.CloudState, objectPath(o), stateText(c))
}

// cloudState derives a logical cloud's overall state from its [fsmpb.Certificate] rows, which track
// the cloud's progress in each Kubernetes cluster.
func (w cloudTxn) cloudState(c *fsmpb.LogicalCloud) fsmpb.CloudState {
	done := true
	refused := false
	stuck := false
	for row := range certificatesOf(w.txn, c.GetProject(), c.GetMetadata().GetName()) {
		if row.GetRemoving() && IsUp(c) {
			// The cloud is being removed from this Kubernetes cluster. That cluster may be
			// unreachable for good, so the cloud's state does not wait for the removal.
			continue
		}
		done = done && !isOpenCertificate(row)
		leftWithoutCertificate := row.IsRefused() && row.GetPem() == ""
		refused = refused || leftWithoutCertificate
		stuck = stuck || isStuck(row)
	}
	switch s := c.GetState(); s {
	case fsmpb.CloudState_CLOUD_STATE_INSTANTIATING:
		if refused {
			return fsmpb.CloudState_CLOUD_STATE_INSTANTIATE_FAILED
		}
		if done {
			return fsmpb.CloudState_CLOUD_STATE_INSTANTIATED
		}
		return s
	case fsmpb.CloudState_CLOUD_STATE_TERMINATING, fsmpb.CloudState_CLOUD_STATE_TERMINATE_FAILED:
		if done {
			return fsmpb.CloudState_CLOUD_STATE_TERMINATED
		}
		if stuck {
			return fsmpb.CloudState_CLOUD_STATE_TERMINATE_FAILED
		}
		return s
	default:
		return s
	}
}

func isStuck(row *fsmpb.Certificate) bool {
	return row.GetRemoving() && !row.GetRemoved() && row.GetCode() == CodeStuck
}

// buildPlan returns what the cloud's Kubernetes clusters should contain from now on. The plan of an
// admin cloud (a "level 0" cloud in EMCO) is empty.
func (w cloudTxn) buildPlan(c *fsmpb.LogicalCloud) (*fsmpb.CloudPlan, *Refusal) {
	project := c.GetProject()
	name := c.GetMetadata().GetName()
	p := &fsmpb.CloudPlan{}
	if c.GetAdmin() && len(collectRows(objectsUnder(w.txn, kindReference, project, name))) > 0 {
		p.Revision = w.nextGeneration()
		return p, nil
	}
	for o := range objectsUnder(w.txn, kindReference, project, name) {
		p.References = append(p.References, o.GetReference().GetMetadata().GetName())
		if refusal := w.checkNamespace(c, o.GetReference()); refusal != nil {
			return nil, refusal
		}
	}
	// A cloud normally needs a permission on its own namespace. A cloud that is already up is
	// exempt, so that an update can remove the last such permission.
	exempt := IsUp(c) && LiveChanges(w.meta)
	hasOwnPermission := len(c.GetClusterRoles()) > 0 || exempt
	for o := range objectsUnder(w.txn, kindPermission, project, name) {
		p.Permissions = append(p.Permissions, o.GetPermission())
		hasOwnPermission = hasOwnPermission || o.GetPermission().GetNamespace() == c.GetNamespace()
	}
	for o := range objectsUnder(w.txn, kindQuota, project, name) {
		p.Quotas = append(p.Quotas, o.GetQuota())
	}
	switch {
	case len(p.GetReferences()) == 0:
		return nil, refuseCloudWithoutReference(project, name)
	case !hasOwnPermission:
		return nil, refuseCloudWithoutPermission(project, name, c.GetNamespace())
	}
	p.Revision = w.nextGeneration()
	if LiveChanges(w.meta) {
		p.Settings = WantedSettings(c)
	}
	return p, nil
}

// checkNamespace refuses a namespace if a cloud of another project uses it in the same Kubernetes
// cluster, or still has objects in it. The users of both clouds would otherwise have each other's
// rights.
func (w cloudTxn) checkNamespace(c *fsmpb.LogicalCloud, r clusterLocation) *Refusal {
	for _, k := range w.registrationsOfSameCluster(r.GetProvider(), r.GetCluster()) {
		certificates := certificatesInCluster(w.txn, indexCertificatesByCluster, k.GetProvider(),
			k.GetMetadata().GetName())
		for other := range certificates {
			if other.GetProject() == c.GetProject() || other.GetRemoved() {
				continue
			}
			if o := w.cloud(other.GetProject(), other.GetCloud()).GetCloud(); o.GetNamespace() == c.GetNamespace() {
				return refuseNamespaceInUse(c.GetNamespace(), r.GetProvider(), r.GetCluster())
			}
		}
	}
	return nil
}

// planWithRevision returns a copy of the plan with another revision.
func planWithRevision(p *fsmpb.CloudPlan, revision uint64) *fsmpb.CloudPlan {
	return &fsmpb.CloudPlan{
		Revision:    revision,
		References:  p.GetReferences(),
		Permissions: p.GetPermissions(),
		Quotas:      p.GetQuotas(),
		Settings:    p.GetSettings(),
	}
}

// WantedSettings returns the settings that the next update of a cloud will apply. The users in the
// result have no generation numbers yet.
func WantedSettings(c *fsmpb.LogicalCloud) *fsmpb.CloudSettings {
	s := &fsmpb.CloudSettings{
		Labels:            c.GetLabels(),
		ExpirationSeconds: c.GetExpirationSeconds(),
		Groups:            c.GetGroups(),
		ClusterRoles:      c.GetClusterRoles(),
		DefaultRequests:   c.GetDefaultRequests(),
		DefaultLimits:     c.GetDefaultLimits(),
		Annotations:       c.GetAnnotations(),
	}
	for _, name := range append([]string{c.GetUser()}, c.GetUsers()...) {
		s.Users = append(s.Users, &fsmpb.CloudUser{Name: name, Identity: wantedIdentity(c, name)})
	}
	return s
}

// PlannedSettings returns the settings that a cloud's Kubernetes clusters should have now. The
// settings list at least one user.
func PlannedSettings(c *fsmpb.LogicalCloud) *fsmpb.CloudSettings {
	if s := c.GetPlan().GetSettings(); len(s.GetUsers()) > 0 {
		return s
	}
	s := WantedSettings(c)
	s.Users[0].Generation = c.GetGeneration()
	return s
}

// planWithSettings returns a copy of the cloud's plan with its Settings field filled in by
// [PlannedSettings]. Later edits of the cloud then do not affect the plan.
func planWithSettings(c *fsmpb.LogicalCloud) *fsmpb.CloudPlan {
	p := planWithRevision(c.GetPlan(), c.GetPlan().GetRevision())
	p.Settings = PlannedSettings(c)
	return p
}

// LiveChanges reports whether the feature level allows changing the users, labels and references of
// a live cloud, and recording the health of Kubernetes clusters.
func LiveChanges(m *fsmpb.Meta) bool { return liveCloudsChange.holdsIn(m) }
