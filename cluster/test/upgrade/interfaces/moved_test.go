package interfaces_test

import (
	"go/types"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// movedTypes has the public alias of each internal type that has one. Both have the form PATH.NAME.
type movedTypes map[string]string

func (m movedTypes) add(p *types.Package) {
	for _, name := range p.Scope().Names() {
		alias, isType := p.Scope().Lookup(name).(*types.TypeName)
		if isType && alias.Exported() && isInternalType(alias.Type()) {
			internal := strings.TrimPrefix(types.Unalias(alias.Type()).String(), module)
			m[internal] = strings.TrimPrefix(p.Path(), module) + "." + name
		}
	}
}

var internalName = regexp.MustCompile(`[\w/]+/internal/[\w/]+\.\w+`)

// underPublicNames writes the internal types of a line as another module has to name them.
func (m movedTypes) underPublicNames(line string) string {
	path, _, _ := strings.Cut(line, ": ")
	return internalName.ReplaceAllStringFunc(line, func(name string) string {
		if alias, has := m[name]; has {
			return strings.TrimPrefix(alias, path+".")
		}
		return name
	})
}

func TestMovedTypesAreNamedByTheirAliases(t *testing.T) {
	t.Parallel()
	moved := movedTypes{"a/internal/b.T": "a.U"}
	require.Equal(t, "a: var V []U", moved.underPublicNames("a: var V []a/internal/b.T"))
	require.Equal(t, "c: var V *a.U", moved.underPublicNames("c: var V *a/internal/b.T"))
	require.Equal(t, "a: var V a/internal/b.Two",
		moved.underPublicNames("a: var V a/internal/b.Two"), "it has no alias")
}
