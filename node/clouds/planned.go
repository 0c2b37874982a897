package clouds

import (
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

// PlannedObjects returns what a cloud's plan has in the cluster of a main row, without CSRs.
func PlannedObjects(view *fsm.View, row *fsmpb.Certificate) []PlannedObject {
	cloud := view.Cloud(row.GetProject(), row.GetCloud())
	list := []PlannedObject{{core.SchemeGroupVersion.WithKind("Namespace"), cloud.GetNamespace()}}
	objects, _ := policyObjects(owner(view, row), cloud, tokenUsers(view, row, cloud)...) // the row's reason reports an invalid plan
	for _, o := range objects {
		list = append(list, PlannedObject{o.resource.GroupVersion().WithKind(o.configuration().Kind), o.name})
	}
	return list
}
