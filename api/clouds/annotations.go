package clouds

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These constants limit a cloud's annotations. Kubernetes allows 256 KiB, which all parties in the
// namespace share.
const (
	maxAnnotations     = 64
	maxAnnotationBytes = 64 << 10
)

// readAnnotations reads the annotations of a cloud's namespace.
func readAnnotations(o *jsonbody.Object) map[string]string {
	inner := o.Object("annotations")
	all := inner.TextMap()
	size := 0
	for _, name := range slices.Sorted(maps.Keys(all)) {
		size += len(name) + len(all[name])
		if err := checkAnnotation(name); err != nil {
			inner.Fail(problem.QuoteName(name), "%v", err)
		}
	}
	if len(all) > maxAnnotations || size > maxAnnotationBytes {
		o.Fail("annotations", "%d entries with %d bytes in total: expected at most %d entries and %d bytes",
			len(all), size, maxAnnotations, maxAnnotationBytes)
	}
	return all
}

func checkAnnotation(name string) error {
	name = strings.ToLower(name) // Kubernetes allows capitals in the prefix of an annotation.
	wrong := validation.IsQualifiedName(name)
	switch {
	case len(wrong) > 0:
		return fmt.Errorf("invalid annotation name: %s", wrong[0])
	case strings.Contains("."+name, ".keysteward.io/"):
		return errors.New("annotations in keysteward.io are reserved")
	case name == core.LastAppliedConfigAnnotation:
		return errors.New("this annotation is reserved for kubectl: remove it")
	}
	return nil
}

// mayAnnotate keeps a caller with restricted access from changing annotations. Annotations can
// determine on which Kubernetes nodes a namespace's pods run, and which roles those pods get from a
// cloud provider.
func mayAnnotate(c *httpserver.Call, k *fsmpb.LogicalCloud) error {
	old := c.Node().View().Cloud(k.GetProject(), k.GetMetadata().GetName())
	if !c.Caller.Limited() || maps.Equal(k.GetAnnotations(), old.GetAnnotations()) {
		return nil
	}
	return c.Deny("limits", problem.New(problem.Forbidden,
		"%s is limited %s and cannot change annotations: ask an operator who has no limits",
		c.Caller.Name, c.Caller.Limits()))
}
