package kubefile

import (
	"encoding/json"

	"k8s.io/apimachinery/pkg/runtime"
)

// originExtension is the name of the kubeconfig extension that stores an entry's [Origin].
const originExtension = "keysteward.io/cloud"

// Origin identifies the logical cloud of a kubeconfig entry.
type Origin struct {
	// ClusterID is the ID of the Keysteward cluster.
	ClusterID string `json:"clusterId"`
	// Project and Cloud name the logical cloud.
	Project string `json:"project"`
	Cloud   string `json:"cloud"`
	// Reference is the name by which the logical cloud refers to the entry's Kubernetes cluster.
	// [Merge] sets it.
	Reference string `json:"reference"`
}

// mark returns the origin as a kubeconfig extension.
func (o Origin) mark() map[string]runtime.Object {
	return map[string]runtime.Object{originExtension: asExtension(o)}
}

func asExtension(value any) runtime.Object {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err) // Encoding our plain structs cannot fail.
	}
	return &runtime.Unknown{Raw: text, ContentType: runtime.ContentTypeJSON}
}

// isMarkedIn reports whether the extensions mark a kubeconfig entry as having the origin o.
func (o Origin) isMarkedIn(extensions map[string]runtime.Object) bool {
	found, ok := originOf(extensions)
	return ok && found == o
}

// originOf returns the origin in an entry's extensions. It returns false for an entry that another
// program has written.
func originOf(extensions map[string]runtime.Object) (Origin, bool) {
	var found Origin
	unknown, ok := extensions[originExtension].(*runtime.Unknown)
	ok = ok && json.Unmarshal(unknown.Raw, &found) == nil
	return found, ok
}

// suffix returns the text that extends the short name of a kubeconfig entry, USER@REFERENCE, to the
// full name USER@REFERENCE/PROJECT/CLOUD. Full names are unambiguous, because the last three parts
// contain neither "@" nor "/".
func (o Origin) suffix() string { return "/" + o.Project + "/" + o.Cloud }
