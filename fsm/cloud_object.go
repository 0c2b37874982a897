package fsm

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These constants limit the objects that operators create.
const (
	// MaxCloudParts is the maximum number of objects of one kind that a logical cloud can have. The
	// kinds are references, permissions, quotas and key-values.
	MaxCloudParts = 256
	// maxObject is the maximum length of an object, in bytes. Permissions and quotas have the lower
	// limit maxPart. A logical cloud copies all of them into its plan (its desired state), which
	// must fit into one snapshot record.
	maxObject     = 1 << 20
	maxPart       = 8 << 10
	maxObjectName = 128
)

// createOrReplace creates an object, or replaces the fields that an operator sets. The result is
// the stored [*fsmpb.Object]. Repeating a creation with the same Idempotency-Key and content
// changes nothing.
func (w cloudTxn) createOrReplace(c *fsmpb.PutObject) Result {
	requested := operatorFields(c.GetObject())
	if refusal := cmp.Or(w.requireLevel(fieldsLevel(w.cmd)), w.checkRsync(c), checkObject(requested)); refusal != nil {
		return Result{Refusal: refusal}
	}
	old := rowByID(w.txn, tableObjects, objectKey(requested))
	keepIdentities(old.GetCloud(), requested.GetCloud())
	sameCreation := old.GetCreatedWith() != "" && old.GetCreatedWith() == requested.GetCreatedWith()
	switch refusal := cmp.Or(w.checkParents(requested), w.checkIdentitiesGetTokens(requested)); {
	case refusal != nil:
		return Result{Refusal: refusal}
	case c.GetReplace() && old == nil:
		return Result{Refusal: refuseObjectUnknown(objectText(requested))}
	case c.GetReplace():
		return w.replaceObject(old, requested, c.GetNamespaceChoice())
	case old != nil && sameCreation && sameOperatorFields(old, requested):
		return Result{Value: old}
	case old != nil:
		return Result{Refusal: refuseObjectExists(objectText(requested))}
	}
	if refusal := w.checkPartCount(requested); refusal != nil {
		return Result{Refusal: refusal}
	}
	if refusal := w.checkObjectCiphertext(requested); refusal != nil {
		return Result{Refusal: refusal}
	}
	requested.CreatedWallMs = w.cmd.GetWallMs()
	if cloud := requested.GetCloud(); cloud != nil {
		cloud.State = fsmpb.CloudState_CLOUD_STATE_CREATED
		cloud.SinceMs = w.meta.GetClusterTimeMs()
		cloud.NamespaceGrants = grantsOfNewCloud(c.GetNamespaceChoice())
	}
	if cluster := requested.GetCluster(); cluster != nil && w.follows(namespacesCanBeKept) {
		// An earlier registration of the same Kubernetes cluster may have listed namespaces that
		// must be kept. That list was deleted with the registration.
		cluster.KeptUnknownUpTo = w.meta.GetGeneration()
	}
	w.decideGrant(requested, c.GetNamespaceChoice())
	w.putObject(requested)
	w.recordObject(requested, "create")
	w.recordIdentities(nil, requested)
	return Result{Value: requested}
}

// operatorFields returns a copy of an object with only the fields that an operator sets.
func operatorFields(o *fsmpb.Object) *fsmpb.Object {
	if o == nil || o.GetUserKey() != nil {
		return &fsmpb.Object{}
	}
	o = proto.CloneOf(o)
	o.CreatedWallMs = 0
	if c := o.GetCluster(); c != nil {
		c.Uid = ""
		c.Health = nil
		c.UserCredential = 0
		c.MovedWallMs = 0
		c.KeptNamespaces = nil
		c.KeptUnknownUpTo = 0
	}
	if c := o.GetCloud(); c != nil {
		c.State = 0
		c.Generation = 0
		c.Plan = nil
		c.Key = nil
		c.Actions = nil
		c.SinceMs = 0
		c.Disputed = nil
		c.NamespaceGrants = nil
	}
	return o
}

// sameOperatorFields reports whether two objects agree in the fields that an operator sets. It
// ignores ciphertexts, which differ even for equal secrets. A repeated creation is recognized by
// its Idempotency-Key instead.
func sameOperatorFields(a, b *fsmpb.Object) bool {
	a = operatorFields(a)
	b = operatorFields(b)
	a.CreatedWith = ""
	b.CreatedWith = ""
	for _, o := range []*fsmpb.Object{a, b} {
		if o.GetCluster() != nil {
			o.GetCluster().Sealed = nil
		}
		if r := o.GetProvider().GetRsync(); r != nil {
			r.Sealed = nil
		}
	}
	return proto.Equal(a, b)
}

func (w cloudTxn) replaceObject(old, requested *fsmpb.Object, choice fsmpb.NamespaceChoice) Result {
	keepRsync(old, requested)
	keepsSecret := requested.GetCloud() != nil || bytes.Equal(ciphertextOf(old), ciphertextOf(requested))
	if sameOperatorFields(old, requested) && keepsSecret {
		return Result{Value: old}
	}
	if refusal := w.checkReplace(old, requested); refusal != nil {
		return Result{Refusal: refusal}
	}
	if refusal := w.checkObjectCiphertext(requested); refusal != nil {
		return Result{Refusal: refusal}
	}
	requested.CreatedWith = old.GetCreatedWith()
	requested.CreatedWallMs = old.GetCreatedWallMs()
	if c := requested.GetCluster(); c != nil {
		w.keepClusterFields(c, old.GetCluster())
	}
	if c := requested.GetCloud(); c != nil {
		was := old.GetCloud()
		c.State = was.GetState()
		c.Generation = was.GetGeneration()
		c.Plan = was.GetPlan()
		c.Key = was.GetKey()
		c.Actions = was.GetActions()
		c.SinceMs = was.GetSinceMs()
		c.Disputed = was.GetDisputed()
		c.NamespaceGrants = grantsAfterReplacement(c, was)
		if c.GetPlan() != nil && LiveChanges(w.meta) {
			c.Plan = planWithSettings(was)
		}
	}
	w.decideGrant(requested, choice)
	w.putObject(requested)
	w.recordObject(requested, "change")
	w.recordIdentities(old, requested)
	if requested.GetCloud().GetKeepNamespace() {
		w.keepNamespace(requested.GetCloud())
	}
	return Result{Value: requested}
}

// checkReplace refuses to change settings that are fixed. For example, a cloud's namespace and key
// algorithm cannot change while the cloud exists in Kubernetes.
func (w cloudTxn) checkReplace(old, requested *fsmpb.Object) *Refusal {
	if requested.GetCloud().GetAdmin() != old.GetCloud().GetAdmin() {
		return refuseCloudLevelFixed(objectText(old))
	}
	c := requested.GetCloud()
	was := old.GetCloud()
	if c != nil &&
		(isLive(was) || was.GetState() == fsmpb.CloudState_CLOUD_STATE_TERMINATE_FAILED) {
		if LiveChanges(w.meta) {
			if c.GetNamespace() != was.GetNamespace() || c.GetAlgorithm() != was.GetAlgorithm() {
				return refuseCloudFieldFixed(objectText(old), stateText(was))
			}
			return nil
		}
		withOldMetadata := proto.CloneOf(c)
		withOldMetadata.Metadata = was.GetMetadata()
		after := operatorFields(&fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: withOldMetadata}})
		before := operatorFields(&fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: was}})
		if !proto.Equal(after, before) {
			return refuseCloudLive(objectText(old), stateText(was))
		}
	}
	if r := requested.GetReference(); r != nil {
		return w.checkNotLive(r.GetProject(), r.GetCloud(), "changed")
	}
	return nil
}

// checkNotLive returns a refusal if a logical cloud's references to Kubernetes clusters cannot be
// changed now. They cannot change while the cloud is being terminated. Until the feature level
// reaches [ExportLevel], they also cannot change while the cloud is applied or being applied.
func (w cloudTxn) checkNotLive(project, cloud, verb string) *Refusal {
	if c := w.cloud(project, cloud).GetCloud(); isLive(c) && (!IsUp(c) || !LiveChanges(w.meta)) {
		return refuseReferencesInUse(project, cloud, stateText(c), verb)
	}
	return nil
}

// checkParents refuses an object whose parents, or whose Kubernetes cluster, do not exist.
func (w cloudTxn) checkParents(o *fsmpb.Object) *Refusal {
	kind, names := objectNames(o)
	switch kind {
	case kindCluster:
		return w.requireObject(kindProvider, names[0])
	case kindCloud:
		return w.requireObject(kindProject, names[0])
	case kindClusterLabel, kindClusterKeyValues:
		return w.requireObject(kindCluster, names[0], names[1])
	case kindReference, kindPermission, kindQuota, kindKeyValues, kindUserKey:
		if refusal := w.requireObject(kindProject, names[0]); refusal != nil {
			return refusal
		}
		if refusal := w.requireObject(kindCloud, names[0], names[1]); refusal != nil {
			return refusal
		}
	}
	if kind == kindQuota && w.cloud(names[0], names[1]).GetCloud().GetAdmin() {
		return refuseCloudLevel0(names[0], names[1], "quotas")
	}
	if r := o.GetReference(); r != nil {
		return w.requireObject(kindCluster, r.GetProvider(), r.GetCluster())
	}
	return nil
}

func (w cloudTxn) requireObject(kind byte, names ...string) *Refusal {
	if w.object(kind, names...) != nil {
		return nil
	}
	return refuseParentUnknown(kindTexts[kind], strings.Join(names, "/"))
}

// checkPartCount limits the number of EMCO controllers, and the number of objects of one kind that
// belong to a cloud or a Kubernetes cluster.
func (w cloudTxn) checkPartCount(o *fsmpb.Object) *Refusal {
	kind, names := objectNames(o)
	if kind < kindReference {
		return nil
	}
	switch n := len(collectRows(objectsUnder(w.txn, kind, names[:len(names)-1]...))); {
	case n < MaxCloudParts:
		return nil
	case slices.Contains(cloudKinds, kind):
		return refuseCloudFull(names[0], names[1], n)
	default:
		return refuseObjectListFull(objectText(o), n)
	}
}

func (w cloudTxn) checkObjectCiphertext(o *fsmpb.Object) *Refusal {
	if o.GetCluster() == nil {
		return nil
	}
	if len(o.GetCluster().GetSealed()) == 0 {
		return refuseKubeconfigMissing()
	}
	return w.seal().checkCiphertext(o.GetCluster().GetSealed())
}

// checkObject refuses names that would be ambiguous, and objects that are too long.
func checkObject(o *fsmpb.Object) *Refusal {
	kind, names := objectNames(o)
	if kind == 0 {
		return refuseObjectKindMissing()
	}
	if r := o.GetReference(); r != nil {
		names = append(names, r.GetProvider(), r.GetCluster())
	}
	for _, name := range names {
		if name == "" || len(name) > maxObjectName || strings.ContainsAny(name, "/\x00") {
			return refuseObjectNameInvalid(kindTexts[kind], maxObjectName)
		}
	}
	limit := maxObject
	if kind == kindPermission || kind == kindQuota {
		// Use the lower limit, because all permissions and quotas of a logical cloud must fit into
		// one snapshot record together.
		limit = maxPart
	}
	if n := proto.Size(o); n > limit {
		return refuseObjectTooLong(objectText(o), n, limit)
	}
	if c := o.GetCloud(); c != nil && !fitsEMCOLevel(c) {
		return refuseCloudIncomplete(objectText(o))
	}
	return checkIdentities(o)
}

// fitsEMCOLevel reports whether a cloud has the fields that its level requires, in the sense of the
// orchestrator EMCO. An ordinary cloud needs a namespace and valid users. An admin cloud (level 0)
// must have neither.
func fitsEMCOLevel(c *fsmpb.LogicalCloud) bool {
	if c.GetAdmin() {
		return c.GetNamespace() == "" && c.GetUser() == "" && len(c.GetUsers()) == 0
	}
	return c.GetNamespace() != "" && !hasInvalidUser(c)
}

// deleteObject deletes an object, unless something else uses it. Deleting a cloud or a Kubernetes
// cluster also deletes the objects that belong to it.
func (w cloudTxn) deleteObject(c *fsmpb.DeleteObject) Result {
	kind, names := objectNames(c.GetObject())
	if kind == 0 || kind == kindUserKey {
		return Result{Refusal: refuseObjectKindMissing()}
	}
	o := w.object(kind, names...)
	if o == nil {
		return Result{Refusal: refuseObjectUnknown(objectText(c.GetObject()))}
	}
	if refusal := w.checkDelete(o); refusal != nil {
		return Result{Refusal: refusal}
	}
	if kind == kindCloud {
		w.dropParts(names[0], names[1])
	}
	if kind == kindCluster {
		w.dropChildren(clusterKinds, names...)
		w.dropPendingRemovals(names[0], names[1])
	}
	w.dropObject(o)
	w.recordObject(o, "delete")
	return Result{}
}

// dropParts deletes the objects and certificate rows that belong to a cloud.
func (w cloudTxn) dropParts(project, cloud string) {
	w.dropChildren(cloudKinds, project, cloud)
	for _, c := range collectRows(certificatesOf(w.txn, project, cloud)) {
		mustDelete(w.txn, tableCertificates, c)
	}
}

func (w cloudTxn) dropChildren(kinds []byte, parent ...string) {
	for _, kind := range kinds {
		for _, o := range collectRows(objectsUnder(w.txn, kind, parent...)) {
			w.dropObject(o)
		}
	}
}

// dropPendingRemovals cancels the pending removals of clouds from a Kubernetes cluster, because
// that cluster's registration is being deleted.
func (w cloudTxn) dropPendingRemovals(provider, cluster string) {
	for _, row := range collectRows(certificatesInCluster(w.txn, indexOpenCertificates, provider, cluster)) {
		mustDelete(w.txn, tableCertificates, row)
		w.updateCloudState(row.GetProject(), row.GetCloud())
	}
}

func (w cloudTxn) checkDelete(o *fsmpb.Object) *Refusal {
	switch k := o.GetKind().(type) {
	case *fsmpb.Object_Project:
		return w.requireNoChildren(o, kindCloud, k.Project.GetMetadata().GetName())
	case *fsmpb.Object_Provider:
		return w.requireNoChildren(o, kindCluster, k.Provider.GetMetadata().GetName())
	case *fsmpb.Object_Cluster:
		provider := k.Cluster.GetProvider()
		name := k.Cluster.GetMetadata().GetName()
		for r := range rows(w.txn, tableObjects, indexClusterReferences, pathKey(provider, name)...) {
			return refuseObjectInUse(objectText(o), objectText(r))
		}
		for c := range certificatesInCluster(w.txn, indexCertificatesByCluster, provider, name) {
			if lost := k.Cluster.GetHealth().GetCode() != "" && w.isLeaving(c); !c.GetRemoved() && !lost {
				return refuseClusterHasWork(c.GetProject(), c.GetCloud(), objectText(o))
			}
		}
	case *fsmpb.Object_Cloud:
		switch c := k.Cloud; c.GetState() {
		case fsmpb.CloudState_CLOUD_STATE_TERMINATING:
			return refuseCloudTerminating(objectText(o), stateText(c))
		case fsmpb.CloudState_CLOUD_STATE_CREATED, fsmpb.CloudState_CLOUD_STATE_TERMINATED,
			fsmpb.CloudState_CLOUD_STATE_TERMINATE_FAILED:
		default:
			return refuseCloudNotTerminated(objectText(o), stateText(c))
		}
	case *fsmpb.Object_Reference:
		return w.checkNotLive(k.Reference.GetProject(), k.Reference.GetCloud(), "deleted")
	}
	return nil
}

func (w cloudTxn) requireNoChildren(o *fsmpb.Object, kind byte, name string) *Refusal {
	for child := range objectsUnder(w.txn, kind, name) {
		return refuseObjectNotEmpty(objectText(o), objectText(child))
	}
	return nil
}
