// Package documenttest has checks that every kind of document must pass.
package documenttest

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/keysteward/keysteward/client/internal/document"
)

// RequireDecisions fails for each field of a spec, at any depth, that is neither in
// syntax.UnsafeIfEmpty nor in others. The map others is keyed by the name of an enclosing field.
// Each value lists, separated by spaces, the fields that may be empty, or whose empty value a later
// check refuses.
func RequireDecisions[Spec any](t *testing.T, syntax document.Syntax, others map[string]string) {
	t.Helper()
	visitFields("spec", reflect.TypeFor[Spec](), func(parent, name string) {
		if syntax.UnsafeIfEmpty[parent+"."+name] == "" && !slices.Contains(strings.Fields(others[parent]), name) {
			t.Errorf(
				"%s.%s: add it to UnsafeIfEmpty if an empty value would grant or delete, and otherwise to this test",
				parent, name)
		}
	})
}

func visitFields(parent string, t reflect.Type, visit func(parent, name string)) {
	for slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, t.Kind()) {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return
	}
	for _, field := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" {
			visit(parent, name)
			visitFields(name, field.Type, visit)
		}
	}
}
