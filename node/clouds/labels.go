package clouds

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/clouds/monitor"
)

// These are the server-side apply field managers of the namespace labels that EMCO had set. Keysteward leaves them as
// co-owners when it applies the same labels, so Kubernetes keeps the labels when a cloud is terminated. That matters because
// the labels may enforce the namespace's pod security.
const (
	managerRsync    = "rsync"
	managerImported = certificate.FieldManager + "-imported"
)

// labelRemark is the prefix of every note for the operator ("remark") about namespace labels.
const labelRemark = "labels "

// labelOwners says who has set a label of a namespace.
type labelOwners struct {
	applied bool     // applied is set if Keysteward applied the label.
	others  []string // others are the other field managers that own it.
}

func (o labelOwners) imported() bool {
	return len(o.others) > 0 && !slices.ContainsFunc(o.others, func(m string) bool { return m != managerRsync && m != managerImported })
}

// ownersOfLabels returns the owners of each label of a namespace. It omits the labels that a cloud cannot set.
func ownersOfLabels(n *core.Namespace) map[string]labelOwners {
	all := make(map[string]labelOwners)
	for _, entry := range n.ManagedFields {
		var fields struct {
			Metadata struct {
				Labels map[string]struct{} `json:"f:labels"`
			} `json:"f:metadata"`
		}
		if entry.FieldsV1 == nil || json.Unmarshal(entry.FieldsV1.GetRawBytes(), &fields) != nil {
			continue
		}
		for field := range fields.Metadata.Labels {
			name, ok := strings.CutPrefix(field, "f:")
			if !ok || name == monitor.Label || name == core.LabelMetadataName || name == certificate.LabelClusterID {
				continue
			}
			o := all[name]
			if entry.Manager != certificate.FieldManager {
				o.others = append(o.others, entry.Manager)
			} else if entry.Operation == metav1.ManagedFieldsOperationApply {
				o.applied = true
			}
			all[name] = o
		}
	}
	return all
}

// takeOverLabels changes or removes the namespace labels that EMCO had set, so that they match the desired labels in the map
// "labels".
//
// It can also add to that map: an unwanted label that cannot be removed is added with its current value. When the caller
// applies the map, Keysteward stays one of the label's field managers. That lets [worker.labelRemarks] find the label and
// report it to the operator.
func (w *worker) takeOverLabels(ctx context.Context, c *connection, view *fsm.View, n *core.Namespace, labels map[string]string) error {
	changes := make(map[string]any)
	for name, owners := range ownersOfLabels(n) {
		value, wanted := labels[name]
		switch {
		case wanted:
			if owners.imported() && value != n.Labels[name] {
				changes[name] = value
			}
		case !owners.applied || len(owners.others) == 0:
		case owners.imported() && !w.isBeingLeft(view, n.Name):
			changes[name] = nil
		default:
			labels[name] = n.Labels[name]
		}
	}
	if len(changes) == 0 {
		return nil
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"resourceVersion": n.ResourceVersion, "labels": changes}})
	if err == nil {
		_, err = c.core.Namespaces().Patch(ctx, n.Name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: managerImported})
	}
	if err != nil {
		return fmt.Errorf("change labels from EMCO of namespace %s: %w", n.Name, err)
	}
	return nil
}

// isBeingLeft reports whether any logical cloud is being removed from the namespace. The caller must then keep the labels
// that EMCO had set. They can be missing from the desired labels merely because their cloud is going away, and not because an
// operator asked to remove them.
func (w *worker) isBeingLeft(view *fsm.View, namespace string) (is bool) {
	w.rowsInCluster(view, func(row *fsmpb.Certificate, _ clusterMatch) {
		leaves := wantsRemoval(row) && view.Cloud(row.GetProject(), row.GetCloud()).GetNamespace() == namespace
		is = is || leaves
	})
	return is
}

// labelRemarks returns notes for the operator on how the labels of a namespace still differ from the labels that a cloud
// wants. It is called after the cloud's labels were applied.
func (w *worker) labelRemarks(view *fsm.View, cloud *fsmpb.LogicalCloud, n *core.Namespace) []string {
	left := make(map[string]string)
	for name, owners := range ownersOfLabels(n) {
		if _, own := cloud.GetLabels()[name]; !own && (owners.imported() || (owners.applied && len(owners.others) > 0)) {
			left[name] = n.Labels[name]
		}
	}
	if len(left) > 0 {
		wanted, _ := w.namespaceLabels(view, n.Name)
		left = without(left, wanted)
	}
	return slices.Concat(
		remarkOnLabels(overruled, differing(cloud.GetLabels(), n.Labels)),
		remarkOnLabels("stay, because EMCO or another party set them (remove them with kubectl label)", left),
	)
}

const overruled = "are not set, because another logical cloud in the namespace has other values"

// differing returns the wanted labels that are missing or have another value.
func differing(wanted, have map[string]string) map[string]string {
	rest := maps.Clone(wanted)
	maps.DeleteFunc(rest, func(name, value string) bool { found, ok := have[name]; return ok && found == value })
	return rest
}

// without returns a copy of labels without the keys that are in others.
func without(labels, others map[string]string) map[string]string {
	rest := maps.Clone(labels)
	maps.DeleteFunc(rest, func(name, _ string) bool { _, ok := others[name]; return ok })
	return rest
}

func remarkOnLabels(what string, labels map[string]string) []string {
	if len(labels) == 0 {
		return nil
	}
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		pairs = append(pairs, name+"="+labels[name])
	}
	return []string{shorten(labelRemark + what + ": " + strings.Join(pairs, ", "))}
}
