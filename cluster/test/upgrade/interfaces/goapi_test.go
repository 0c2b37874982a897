package interfaces_test

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/test/upgrade/interfaces"
)

const module = "github.com/keysteward/keysteward/"

// supported are the packages that other programs may import.
var supported = []string{"api/wire", "client", "client/clienttest", "client/keystore"}

func TestReleasedGoAPIStays(t *testing.T) {
	t.Parallel()
	compiled := map[string]string{}
	for _, line := range goList(t, "-export", "-deps", "-f", "{{.ImportPath}}\t{{.Export}}", "./client/...") {
		path, file, _ := strings.Cut(line, "\t")
		compiled[path] = file
	}
	packages := importer.ForCompiler(token.NewFileSet(),
		"gc", func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) })
	var lines []string
	for _, path := range supported {
		p, err := packages.Import(module + path)
		require.NoError(t, err)
		lines = append(lines, exported(p)...)
	}
	interfaces.Check(t, "go.txt", lines)
}

// goList returns the lines that go list prints in the root of the module.
func goList(t *testing.T, args ...string) []string {
	t.Helper()
	list := exec.CommandContext(t.Context(), "go", append([]string{"list"}, args...)...)
	list.Dir = filepath.Join("..", "..", "..", "..")
	list.Stderr = os.Stderr
	out, err := list.Output()
	require.NoError(t, err)
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}

func isInternal(path string) bool { return slices.Contains(strings.Split(path, "/"), "internal") }

// exported describes the exported API of a package, one line for each name.
func exported(p *types.Package) (lines []string) {
	qualify := func(other *types.Package) string {
		if other == p {
			return ""
		}
		return strings.TrimPrefix(other.Path(), module)
	}
	say := func(format string, args ...any) {
		lines = append(lines, strings.TrimPrefix(p.Path(), module)+": "+fmt.Sprintf(format, args...))
	}
	for _, name := range p.Scope().Names() {
		object := p.Scope().Lookup(name)
		if !object.Exported() {
			continue
		}
		switch o := object.(type) {
		case *types.Const:
			say("const %s %s = %s", name, types.TypeString(o.Type(), qualify), o.Val().String())
		case *types.Var:
			say("var %s %s", name, types.TypeString(o.Type(), qualify))
		case *types.Func:
			say("func %s%s", name, signature(o, qualify))
		case *types.TypeName:
			describe(o, qualify, say)
		}
	}
	return lines
}

// signature omits the names of parameters, which can change.
func signature(f *types.Func, qualify types.Qualifier) string {
	s := f.Signature()
	unnamed := func(list *types.Tuple) *types.Tuple {
		var vars []*types.Var
		for v := range list.Variables() {
			vars = append(vars, types.NewVar(token.NoPos, nil, "", v.Type()))
		}
		return types.NewTuple(vars...)
	}
	text := types.TypeString(types.NewSignatureType(nil, nil, nil, unnamed(s.Params()),
		unnamed(s.Results()), s.Variadic()), qualify)
	return strings.TrimPrefix(text, "func")
}

// describe adds lines for a type, its exported fields and its methods, including embedded ones.
func describe(o *types.TypeName, qualify types.Qualifier, say func(string, ...any)) {
	name := o.Name()
	if named, isNamed := o.Type().(*types.Named); isNamed {
		for p := range named.TypeParams().TypeParams() {
			say("type %s[%s %s]", name, p, types.TypeString(p.Constraint(), qualify))
		}
	}
	// An internal type has no lines of its own, so it is described under the name of its alias.
	if o.IsAlias() && !isInternalType(o.Type()) {
		say("type %s = %s", name, types.TypeString(types.Unalias(o.Type()), qualify))
		return
	}
	switch under := o.Type().Underlying().(type) {
	case *types.Struct:
		say("type %s struct", name)
		for f := range under.Fields() {
			if f.Exported() {
				say("type %s struct, %s %s", name, f.Name(), types.TypeString(f.Type(), qualify))
			}
		}
	default: // an interface is one line, because a new method breaks its implementations
		say("type %s %s", name, types.TypeString(under, qualify))
		if types.IsInterface(under) {
			return
		}
	}
	methods := types.NewMethodSet(types.NewPointer(o.Type()))
	for m := range methods.Methods() {
		if f, isFunc := m.Obj().(*types.Func); isFunc && f.Exported() {
			say("method %s.%s%s", name, f.Name(), signature(f, qualify))
		}
	}
}

func isInternalType(t types.Type) bool {
	named, isNamed := types.Unalias(t).(*types.Named)
	return isNamed && named.Obj().Pkg() != nil && isInternal(named.Obj().Pkg().Path())
}
