// Package gofiles finds and parses the project's own Go files, for the checks of `make lint`.
package gofiles

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// File is a parsed Go file.
type File struct {
	Path      string
	Text      []byte
	Syntax    *ast.File
	Positions *token.FileSet
}

// Parse parses the text of a file, with its comments.
func Parse(path string, text []byte) (File, error) {
	positions := token.NewFileSet()
	const mode = parser.ParseComments | parser.SkipObjectResolution
	syntax, err := parser.ParseFile(positions, path, text, mode)
	return File{Path: path, Text: text, Syntax: syntax, Positions: positions}, err
}

// Walk calls visit for every Go file at or below root, whatever its build tags or module. It skips
// generated files and hidden folders, and stops at the first error.
func Walk(root string, visit func(File) error) error {
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && path != root && isForeign(entry.Name()) {
			return filepath.SkipDir
		}
		if entry.IsDir() || filepath.Ext(path) != ".go" {
			return nil
		}
		text, err := os.ReadFile(path) //nolint:gosec // The developer names the folder.
		if err != nil {
			return err
		}
		file, err := Parse(path, text)
		if err != nil || ast.IsGenerated(file.Syntax) {
			return err
		}
		return visit(file)
	})
}

// isForeign reports whether a folder of this name holds caches, data or dependencies instead of the
// project's source.
func isForeign(folder string) bool {
	return strings.HasPrefix(folder, ".") || folder == "node_modules"
}
