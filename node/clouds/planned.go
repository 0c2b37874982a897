package clouds

import (
	"time"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// PlannedObject names an object of a cloud in a cluster.
type PlannedObject struct {
	Kind schema.GroupVersionKind
	Name string
}

// PlannedObjects returns the objects that a cloud should have in one cluster, except for CSRs. row is the cloud's main
// record for that cluster (see the package documentation).
func PlannedObjects(view *fsm.View, row *fsmpb.Certificate) []PlannedObject {
	cloud := view.Cloud(row.GetProject(), row.GetCloud())
	list := []PlannedObject{{core.SchemeGroupVersion.WithKind("Namespace"), cloud.GetNamespace()}}
	// The error about an invalid plan is ignored here, because the status in row already reports it.
	objects, _ := policyObjects(owner(view, row), cloud, newRoster(view, row, time.Time{}))
	for _, o := range objects {
		list = append(list, PlannedObject{o.resource.GroupVersion().WithKind(o.configuration().Kind), o.name})
	}
	return list
}
