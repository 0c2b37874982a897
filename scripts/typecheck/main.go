// Command typecheck checks the types of packages and their tests for another system:
//
//	typecheck darwin/arm64 -tags integration ./...
//
// The arguments after the first are passed to `go list`. Unlike `go vet`, it compiles nothing, so
// it needs no C compiler for that system. With CGO_ENABLED=0 it checks the build without cgo, and
// with -test=false it omits the tests.
package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: typecheck SYSTEM/ARCHITECTURE [-tags TAGS] PACKAGE...")
		os.Exit(2)
	}
	if err := check(context.Background(), ".", os.Args[1], os.Args[2:]...); err != nil {
		fmt.Fprintf(os.Stderr, "typecheck for %s:\n%v\n", os.Args[1], err)
		os.Exit(1)
	}
}

// listedPackage is a package as `go list` describes it.
type listedPackage struct {
	// ImportPath has a suffix such as " [a.test]" in the variant of a package that is compiled for
	// the tests of a.
	ImportPath string
	// ImportMap maps the import paths in the source to such variants, and to vendored packages.
	ImportMap map[string]string
	Dir       string
	GoFiles   []string
	CgoFiles  []string
	DepOnly   bool
}

// check returns all type errors of the packages that the arguments name.
func check(ctx context.Context, dir, platform string, args ...string) error {
	system, architecture, _ := strings.Cut(platform, "/")
	args = append([]string{"list", "-deps", "-test", "-json=ImportPath,ImportMap,Dir,GoFiles,CgoFiles,DepOnly"},
		args...)
	list := exec.CommandContext(ctx, "go", args...) //nolint:gosec // the developer's own arguments
	list.Dir = dir
	list.Env = append(list.Environ(), "GOOS="+system, "GOARCH="+architecture,
		"CGO_ENABLED="+cmp.Or(os.Getenv("CGO_ENABLED"), "1"))
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return fmt.Errorf("list the packages: %w", err)
	}
	c := checker{
		files:   token.NewFileSet(),
		sizes:   types.SizesFor("gc", architecture),
		checked: map[string]*types.Package{"unsafe": types.Unsafe},
	}
	// Each package is listed after the packages that it imports.
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return fmt.Errorf("read the list of packages: %w", err)
		}
		generatedMain := strings.HasSuffix(p.ImportPath, ".test")
		if !generatedMain && p.ImportPath != "unsafe" {
			c.add(p)
		}
	}
	return errors.Join(c.problems...)
}

type checker struct {
	files    *token.FileSet
	sizes    types.Sizes
	checked  map[string]*types.Package
	problems []error
}

// add checks a package. For a dependency, it reads only the declarations, and ignores errors
// because the types of C code are unknown.
func (c *checker) add(p listedPackage) {
	var files []*ast.File
	for _, name := range slices.Concat(p.GoFiles, p.CgoFiles) {
		file, err := parser.ParseFile(c.files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			c.problems = append(c.problems, err)
			continue
		}
		files = append(files, file)
	}
	config := types.Config{
		Importer:         importer{checked: c.checked, variants: p.ImportMap},
		Sizes:            c.sizes,
		FakeImportC:      true,
		IgnoreFuncBodies: p.DepOnly,
		Error: func(err error) {
			if !p.DepOnly {
				c.problems = append(c.problems, err)
			}
		},
	}
	path, _, _ := strings.Cut(p.ImportPath, " ")
	c.checked[p.ImportPath], _ = config.Check(path, c.files, files, nil)
}

type importer struct {
	checked  map[string]*types.Package
	variants map[string]string
}

// Import implements types.Importer.
func (i importer) Import(path string) (*types.Package, error) {
	p, found := i.checked[cmp.Or(i.variants[path], path)]
	if !found {
		return nil, fmt.Errorf("go list has not listed %s", path)
	}
	return p, nil
}
