package clouds

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/clouds/monitor"
)

// These are the keys in a managedFields entry below which labels and annotations are listed.
const (
	labelFields      = "f:labels"
	annotationFields = "f:annotations"
)

// notOfClouds lists the labels and annotations of a namespace that do not come from a cloud's settings.
var notOfClouds = map[string][]string{
	labelFields: {
		monitor.Label, core.LabelMetadataName, certificate.LabelClusterID, certificate.LabelManagedBy, certificate.LabelGeneration,
	},
	annotationFields: {annotationCreatedBy, annotationRegistration},
}

// fieldOwners says who has set a label or an annotation of a namespace.
type fieldOwners struct {
	ours       bool     // ours is set if Keysteward has set it.
	byCreation bool     // byCreation is set if Keysteward owns it through a creation or a patch, and not only through an apply.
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
			if !ok || slices.Contains(notOfClouds[section], name) {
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

// ownsExactly reports whether, of the labels and annotations that have an owner, we own the wanted ones and no others.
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

// removeCreatedFields removes the unwanted labels and annotations with which we created a namespace. Kubernetes counts a creation
// as a separate owner, whose fields a server-side apply never removes. The request makes the whole change, because an admission
// policy may refuse a part of it.
func (c *connection) removeCreatedFields(ctx context.Context, n *core.Namespace, wanted namespaceMeta) error {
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
