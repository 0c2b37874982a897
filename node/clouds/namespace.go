package clouds

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/clouds/monitor"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// annotationCreatedBy holds the ID of the Keysteward cluster that created a namespace. Only
// namespaces with our ID are ever deleted. The annotation is never added to an existing namespace.
const annotationCreatedBy = "keysteward.io/created-by"

// annotationRegistration names the registration through which a namespace was created, as
// PROVIDER/CLUSTER. It is removed when another registration of the same Kubernetes cluster uses the
// namespace. A drift check may delete the namespace only if it runs for the named registration.
const annotationRegistration = "keysteward.io/registration"

// lockNamespace locks a namespace, so that only one goroutine of this worker at a time creates,
// labels or deletes it.
func (w *clusterWorker) lockNamespace(name string) (unlock func()) {
	w.mu.Lock()
	lock := w.namespaceLocks[name]
	if lock == nil {
		lock = new(sync.Mutex)
		w.namespaceLocks[name] = lock
	}
	w.mu.Unlock()
	lock.Lock()
	return lock.Unlock
}

// namespaceMeta is what logical clouds set on a namespace.
type namespaceMeta struct{ labels, annotations map[string]string }

func newNamespaceMeta() namespaceMeta {
	return namespaceMeta{make(map[string]string), make(map[string]string)}
}

func plannedMeta(cloud *fsmpb.LogicalCloud) namespaceMeta {
	settings := fsm.PlannedSettings(cloud)
	return namespaceMeta{settings.GetLabels(), settings.GetAnnotations()}
}

func (m namespaceMeta) add(other namespaceMeta) {
	maps.Copy(m.labels, other.labels)
	maps.Copy(m.annotations, other.annotations)
}

func (m namespaceMeta) isSetOn(n *core.Namespace) bool {
	return len(differingLabels(m.labels, n.Labels)) == 0 && len(differingLabels(m.annotations, n.Annotations)) == 0
}

// mergedNamespaceMeta merges what the clouds in this Kubernetes cluster set on a namespace, leaving
// out the ignored clouds. usedBy is a sentence for operators that says which cloud uses, or may
// use, the namespace. It is empty if there is no such cloud.
func (w *clusterWorker) mergedNamespaceMeta(
	view *fsm.View, namespace string, ignored ...cloudName,
) (wanted namespaceMeta, usedBy string) {
	wanted = newNamespaceMeta()
	w.rowsInCluster(view, func(row *fsmpb.Certificate, match clusterMatch) {
		cloud := view.Cloud(row.GetProject(), row.GetCloud())
		switch {
		case row.GetRemoving() || cloud.GetNamespace() != namespace || !fsm.IsUp(cloud):
		case slices.Contains(ignored, cloudName{row.GetProject(), row.GetCloud()}):
		case match == sameCluster:
			usedBy = "another logical cloud uses it"
			wanted.add(plannedMeta(cloud))
		case usedBy == "":
			usedBy = "a logical cloud uses it in " + row.GetProvider() + "/" + row.GetCluster() +
				", which may be the same Kubernetes cluster"
		}
	})
	return wanted, usedBy
}

// prepareNamespace gives a cloud's namespace the labels and annotations of all clouds that share
// it. It reads first and writes only what is missing, because an admission policy also refuses
// requests that would change nothing.
//
// The namespace is returned if access to it may be granted, which can be the case even with an
// error: if we have labeled the namespace before, a failed change must not lock its users out.
func (w *clusterWorker) prepareNamespace(
	ctx context.Context, c *clusterConnection, cloud *fsmpb.LogicalCloud,
) (*core.Namespace, error) {
	name := cloud.GetNamespace()
	defer w.lockNamespace(name)()
	view := w.session.View()
	clusterID := view.Meta().GetClusterId()
	wanted, _ := w.mergedNamespaceMeta(view, name)
	found, err := c.getUnshared(ctx, name, clusterID)
	switch {
	case apierrors.IsNotFound(err):
		wanted.applyDefaultLevel(nil)
		return c.createNamespace(ctx, cloud, clusterID, w.key, wanted)
	case err != nil:
		return nil, err
	case found.DeletionTimestamp != nil:
		return nil, terminatingError(name)
	case !mayUse(view, cloud, w.key, found):
		return nil, notOwnedError(cloud, w.key)
	}
	wanted.applyDefaultLevel(found)
	changed, err := c.noteOwner(ctx, view, found, cloud.GetProject())
	if err == nil {
		changed, err = w.takeOverLabels(ctx, c, view, changed, wanted.labels)
	}
	if err == nil {
		changed, err = c.changeNamespace(ctx, changed, clusterID, wanted)
	}
	if err == nil {
		changed, err = w.removeOtherRegistration(ctx, c, changed)
	}
	if err != nil && found.Labels[certificate.LabelClusterID] == clusterID {
		return found, err
	}
	return changed, err
}

// removeOtherRegistration removes annotationRegistration if it names another registration.
// Otherwise, the drift check of the other registration could delete the namespace after this
// worker's registration was moved or deleted.
func (w *clusterWorker) removeOtherRegistration(
	ctx context.Context, c *clusterConnection, n *core.Namespace,
) (*core.Namespace, error) {
	if named := n.Annotations[annotationRegistration]; named == "" || named == w.key.String() {
		return n, nil
	}
	removal := map[string]any{annotationRegistration: nil}
	return c.patchNamespace(ctx, n, certificate.FieldManager, map[string]any{"annotations": removal})
}

// createNamespace creates a namespace with all its labels and annotations. It cannot use
// server-side apply, because if another party had just created the namespace, the apply would mark
// it as ours.
func (c *clusterConnection) createNamespace(
	ctx context.Context, cloud *fsmpb.LogicalCloud, clusterID string, through clusterKey, wanted namespaceMeta,
) (*core.Namespace, error) {
	meta := metav1.ObjectMeta{
		Name:        cloud.GetNamespace(),
		Labels:      maps.Clone(wanted.labels),
		Annotations: maps.Clone(wanted.annotations),
	}
	meta.Labels[certificate.LabelManagedBy] = certificate.ManagedBy
	meta.Labels[certificate.LabelClusterID] = clusterID
	meta.Labels[certificate.LabelGeneration] = strconv.FormatUint(cloud.GetGeneration(), 10)
	meta.Annotations[annotationCreatedBy] = clusterID
	meta.Annotations[annotationCreatedFor] = cloud.GetProject()
	meta.Annotations[annotationRegistration] = through.String()
	options := metav1.CreateOptions{FieldManager: certificate.FieldManager}
	created, err := c.core.Namespaces().Create(ctx, &core.Namespace{ObjectMeta: meta}, options)
	if err != nil {
		return nil, fmt.Errorf("create namespace %s: %w", meta.Name, err)
	}
	return created, nil
}

func namespaceConfiguration(meta kubeclient.ApplyMeta) *kubeclient.ApplyConfiguration {
	return kubeclient.NewApplyConfiguration(core.SchemeGroupVersion, "Namespace", meta)
}

// changeNamespace sets labels and annotations, and removes any others that we set earlier. It
// overwrites the values of other parties only in a namespace that we created. It does not set the
// managed-by label, because another party may manage the namespace.
func (c *clusterConnection) changeNamespace(
	ctx context.Context, n *core.Namespace, clusterID string, wanted namespaceMeta,
) (*core.Namespace, error) {
	if n.Labels[certificate.LabelClusterID] == clusterID && wanted.isSetOn(n) && ownsExactly(n, wanted) {
		return n, nil
	}
	if err := c.removeCreatedFields(ctx, n, wanted); err != nil {
		return nil, err
	}
	meta := kubeclient.ApplyMeta{
		Name:        n.Name,
		UID:         n.UID,
		Labels:      maps.Clone(wanted.labels),
		Annotations: wanted.annotations,
	}
	meta.Labels[certificate.LabelClusterID] = clusterID
	options := applyOptions
	options.Force = n.Annotations[annotationCreatedBy] == clusterID
	changed, err := c.core.Namespaces().Apply(ctx, namespaceConfiguration(meta), options)
	switch {
	case apierrors.HasStatusCause(err, metav1.CauseTypeFieldManagerConflict):
		return nil, reasonErrorf(CodeLabelTaken, "namespace %s was not created by this cluster, "+
			"and another party manages a label or annotation that the logical cloud sets differently: %s",
			n.Name, explain(err).detail)
	case err != nil:
		return nil, fmt.Errorf("apply namespace %s: %w", n.Name, err)
	}
	return changed, nil
}

// patchNamespace merges fields into the metadata of a namespace, unless the namespace has changed
// since it was read.
func (c *clusterConnection) patchNamespace(
	ctx context.Context, n *core.Namespace, manager string, meta map[string]any,
) (*core.Namespace, error) {
	meta["resourceVersion"] = n.ResourceVersion
	patch, err := json.Marshal(map[string]any{"metadata": meta})
	if err != nil {
		return nil, fmt.Errorf("encode the patch of namespace %s: %w", n.Name, err)
	}
	patched, err := c.core.Namespaces().Patch(ctx, n.Name, types.MergePatchType, patch,
		metav1.PatchOptions{FieldManager: manager})
	if err != nil {
		return nil, fmt.Errorf("patch namespace %s: %w", n.Name, err)
	}
	return patched, nil
}

// getUnshared reads a namespace. It returns an error if another Keysteward cluster has clouds in
// the namespace, because the two Keysteward clusters would remove each other's labels, and one of
// them could delete the namespace.
func (c *clusterConnection) getUnshared(ctx context.Context, name, clusterID string) (*core.Namespace, error) {
	found, err := c.core.Namespaces().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("get namespace %s: %w", name, err)
	}
	if by := found.Labels[certificate.LabelClusterID]; by != "" && by != clusterID {
		return nil, reasonErrorf(CodeLabelTaken, "namespace %s is used by a logical cloud "+
			"of another Keysteward cluster, %s: use another namespace, or find that cloud and %s",
			name, by, refusaltext.TerminateFirst)
	}
	return found, nil
}

func terminatingError(name string) error {
	return reasonErrorf(CodeNamespaceTerminating, "Kubernetes is still deleting namespace %s", name)
}

// These are the keys in a managedFields entry below which labels and annotations are listed.
const (
	labelFields      = "f:labels"
	annotationFields = "f:annotations"
)

// nonCloudFields lists the labels and annotations of a namespace that do not come from a cloud's
// settings.
var nonCloudFields = map[string][]string{
	labelFields: {
		monitor.Label, core.LabelMetadataName, certificate.LabelClusterID,
		certificate.LabelManagedBy, certificate.LabelGeneration,
	},
	annotationFields: {annotationCreatedBy, annotationCreatedFor, annotationRegistration},
}

// fieldOwners says who has set a label or an annotation of a namespace.
type fieldOwners struct {
	ours bool // ours is true if Keysteward is an owner.
	// byCreation is set if Keysteward owns it through a creation or a patch, and not only through
	// an apply.
	byCreation bool
	others     []string // others are the other field managers that own it.
}

// ownersOf returns the owners of a namespace's labelFields or annotationFields, by name.
func ownersOf(n *core.Namespace, section string) map[string]fieldOwners {
	all := make(map[string]fieldOwners)
	for _, entry := range n.ManagedFields {
		var fields struct {
			Metadata map[string]map[string]struct{} `json:"f:metadata"`
		}
		if entry.FieldsV1 == nil || json.Unmarshal(entry.FieldsV1.GetRawBytes(), &fields) != nil {
			continue
		}
		for field := range fields.Metadata[section] {
			name, ok := strings.CutPrefix(field, "f:")
			if !ok || slices.Contains(nonCloudFields[section], name) {
				continue
			}
			o := all[name]
			if entry.Manager == certificate.FieldManager {
				o.ours = true
				o.byCreation = o.byCreation || entry.Operation == metav1.ManagedFieldsOperationUpdate
			} else {
				o.others = append(o.others, entry.Manager)
			}
			all[name] = o
		}
	}
	return all
}

func (m namespaceMeta) bySection() map[string]map[string]string {
	return map[string]map[string]string{labelFields: m.labels, annotationFields: m.annotations}
}

// ownsExactly reports whether we own the wanted labels and annotations, and no others. It ignores
// labels and annotations that have no owner.
func ownsExactly(n *core.Namespace, wanted namespaceMeta) bool {
	for section, values := range wanted.bySection() {
		for name, owners := range ownersOf(n, section) {
			if _, isWanted := values[name]; isWanted != owners.ours {
				return false
			}
		}
	}
	return true
}

// removeCreatedFields removes the unwanted labels and annotations with which we created a
// namespace. Kubernetes counts a creation as a separate owner, whose fields a server-side apply
// never removes. The same patch also sets the wanted values, because an admission policy may refuse
// a change that is only partial.
func (c *clusterConnection) removeCreatedFields(ctx context.Context, n *core.Namespace, wanted namespaceMeta) error {
	needed := false
	meta := make(map[string]any)
	for section, values := range wanted.bySection() {
		changes := make(map[string]any)
		for name, owners := range ownersOf(n, section) {
			if _, isWanted := values[name]; !isWanted && owners.ours && len(owners.others) == 0 {
				changes[name] = nil
				needed = needed || owners.byCreation
			}
		}
		for name, value := range values {
			changes[name] = value
		}
		meta[strings.TrimPrefix(section, "f:")] = changes
	}
	if !needed {
		return nil
	}
	_, err := c.patchNamespace(ctx, n, certificate.FieldManager, meta)
	return err
}
