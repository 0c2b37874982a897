package clouds

import (
	"context"
	"maps"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// These are the server-side apply field managers of the namespace labels that EMCO had set. EMCO is
// the multi-cluster orchestrator from which logical clouds can be imported, and rsync is its
// deployment service. Keysteward leaves these managers as co-owners when it applies the same
// labels, so Kubernetes keeps the labels when a cloud is terminated. That matters because the
// labels may enforce the namespace's pod security.
const (
	managerRsync    = "rsync"
	managerImported = certificate.FieldManager + "-imported"
)

// These are the prefixes of all notes for the operator ("remarks") about a namespace's labels and
// annotations.
const (
	labelRemark      = "labels "
	annotationRemark = "annotations "
)

func isNamespaceRemark(remark string) bool {
	return strings.HasPrefix(remark, labelRemark) || strings.HasPrefix(remark, annotationRemark)
}

// imported reports whether a label has owners besides Keysteward, and all of them stand for EMCO.
func (o fieldOwners) imported() bool {
	isThirdParty := func(m string) bool { return m != managerRsync && m != managerImported }
	return len(o.others) > 0 && !slices.ContainsFunc(o.others, isThirdParty)
}

// takeOverLabels changes or removes the namespace labels that EMCO had set, so that they match the
// desired labels in the map "labels". It returns the namespace as it is afterwards.
//
// It can also add to that map: an unwanted label that cannot be removed is added with its current
// value. When the caller applies the map, Keysteward stays one of the label's field managers. That
// lets [clusterWorker.labelRemarks] find the label and report it to the operator.
func (w *clusterWorker) takeOverLabels(
	ctx context.Context, c *clusterConnection, view *fsm.View, n *core.Namespace, labels map[string]string,
) (*core.Namespace, error) {
	changes := make(map[string]any)
	for name, owners := range ownersOf(n, labelFields) {
		value, wanted := labels[name]
		switch {
		case wanted:
			if owners.imported() && value != n.Labels[name] {
				changes[name] = value
			}
		case !owners.ours || len(owners.others) == 0:
			// The label is not ours, or it is only ours and the caller's apply removes it.
		case owners.imported() && !w.hasPendingRemoval(view, n.Name):
			changes[name] = nil
		default:
			labels[name] = n.Labels[name]
		}
	}
	if len(changes) == 0 {
		return n, nil
	}
	return c.patchNamespace(ctx, n, managerImported, map[string]any{"labels": changes})
}

// hasPendingRemoval reports whether any logical cloud is being removed from the namespace. The
// caller must then keep the labels that EMCO had set. They can be missing from the desired labels
// merely because their cloud is going away, and not because an operator asked to remove them.
func (w *clusterWorker) hasPendingRemoval(view *fsm.View, namespace string) (pending bool) {
	w.rowsInCluster(view, func(row *fsmpb.Certificate, _ clusterMatch) {
		leaves := wantsRemoval(row) && view.Cloud(row.GetProject(), row.GetCloud()).GetNamespace() == namespace
		pending = pending || leaves
	})
	return pending
}

// labelRemarks returns notes for the operator on how the labels of a namespace still differ from
// the labels that a cloud wants. It is called after the cloud's labels were applied.
func (w *clusterWorker) labelRemarks(view *fsm.View, cloud *fsmpb.LogicalCloud, n *core.Namespace) []string {
	left := make(map[string]string)
	for name, owners := range ownersOf(n, labelFields) {
		if _, own := cloud.GetLabels()[name]; !own && (owners.imported() || (owners.ours && len(owners.others) > 0)) {
			left[name] = n.Labels[name]
		}
	}
	if len(left) > 0 {
		wanted, _ := w.mergedNamespaceMeta(view, n.Name)
		wanted.applyDefaultLevel(n)
		left = withoutKeysOf(left, wanted.labels)
	}
	return slices.Concat(
		remarkOnLabels(overruledRemark, differingLabels(cloud.GetLabels(), n.Labels)),
		remarkOnLabels("stay, because EMCO or another party set them (remove them with kubectl label)", left),
		remarkOnAnnotations(overruledRemark, differingLabels(plannedMeta(cloud).annotations, n.Annotations)),
	)
}

const overruledRemark = "are not set, because another logical cloud in the namespace has other values"

// differingLabels returns the wanted labels that are missing or have another value.
func differingLabels(wanted, have map[string]string) map[string]string {
	result := maps.Clone(wanted)
	maps.DeleteFunc(result, func(name, value string) bool { found, ok := have[name]; return ok && found == value })
	return result
}

// withoutKeysOf returns a copy of labels without the keys that are in others.
func withoutKeysOf(labels, others map[string]string) map[string]string {
	result := maps.Clone(labels)
	maps.DeleteFunc(result, func(name, _ string) bool { _, ok := others[name]; return ok })
	return result
}

func remarkOnLabels(what string, labels map[string]string) []string {
	if len(labels) == 0 {
		return nil
	}
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		pairs = append(pairs, name+"="+labels[name])
	}
	return []string{truncateDetail(labelRemark + what + ": " + strings.Join(pairs, ", "))}
}

// remarkOnAnnotations leaves out the values, which can be long.
func remarkOnAnnotations(what string, annotations map[string]string) []string {
	if len(annotations) == 0 {
		return nil
	}
	names := slices.Sorted(maps.Keys(annotations))
	return []string{truncateDetail(annotationRemark + what + ": " + strings.Join(names, ", "))}
}
