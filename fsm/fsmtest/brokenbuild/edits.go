// Package brokenbuild takes safeguards out of the code, to check that a test notices.
//
// All broken builds of a test are one program. It is compiled with the go command's -overlay, so
// the source files stay as they are. In the overlay, each edited function begins with edited copies
// of its body, and an environment variable selects which copy runs.
package brokenbuild

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
)

// Edit replaces a text that occurs once in a file, within the body of a function or the value of a
// variable. The new text can use only the file's imports.
type Edit struct{ file, from, to string }

// Replace returns an edit of a file, whose path is relative to the working directory.
func Replace(file, from, to string) Edit { return Edit{file, from, to} }

// source is a file, and the code that the overlay adds to it.
type source struct {
	text   string
	syntax *ast.File
	added  map[token.Pos]string
}

func parse(text string) (*source, error) {
	syntax, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
	return &source{text, syntax, map[token.Pos]string{}}, err
}

func (s *source) textOf(n ast.Node) string {
	return s.text[n.Pos()-s.syntax.FileStart : n.End()-s.syntax.FileStart]
}

// add includes all edits that one build makes in this file.
func (s *source) add(build string, edits []Edit) error {
	for _, e := range edits {
		if n := strings.Count(s.text, e.from); n != 1 {
			return fmt.Errorf("%q occurs %d times, expected once", e.from, n)
		}
	}
	applied := 0
	edited := func(n ast.Node) (text string, changed bool) {
		text = s.textOf(n)
		for _, e := range edits {
			applied += strings.Count(text, e.from)
			text = strings.Replace(text, e.from, e.to, 1)
		}
		return text, text != s.textOf(n)
	}
	ast.Inspect(s.syntax, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if body, changed := edited(n.Body); changed {
				s.added[n.Body.Lbrace+1] += fmt.Sprintf("if brokenBuild == %q { %s };",
					build, s.runAndReturn(n.Type, body))
			}
		case *ast.ValueSpec:
			for _, intact := range n.Values {
				if value, changed := edited(intact); changed {
					s.added[intact.Pos()] += fmt.Sprintf("brokenValue(%q, %s, ", build, value)
					s.added[intact.End()] += ")"
				}
			}
		case *ast.GenDecl:
			return n.Tok == token.VAR
		}
		return n == s.syntax
	})
	if applied != len(edits) {
		return errors.New(
			"an edit overlaps another, or is not within the body of a function or the value of a variable")
	}
	_, err := parse(s.String())
	return err
}

// runAndReturn wraps the body in a function, because in a plain block its := would shadow named
// results.
func (s *source) runAndReturn(f *ast.FuncType, body string) string {
	if f.Results == nil {
		return fmt.Sprintf("func() %s(); return", body)
	}
	return fmt.Sprintf("return func() %s %s()", s.textOf(f.Results), body)
}

// String returns the file with the added code.
func (s *source) String() string {
	var out strings.Builder
	for i := range len(s.text) {
		out.WriteString(s.added[s.syntax.FileStart+token.Pos(i)])
		out.WriteByte(s.text[i])
	}
	return out.String()
}
