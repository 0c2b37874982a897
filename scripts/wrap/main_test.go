package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// expand replaces each W by a word of 30 columns, so that three fit on a line and four do not.
func expand(source string) string {
	return "package p\n\n" + strings.ReplaceAll(source, "W", strings.Repeat("w", 30)) + "\n"
}

// runOn returns the exit code, the report, and what the file contains afterwards.
func runOn(t *testing.T, source string, flags ...string) (code int, report, after string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "p.go")
	require.NoError(t, os.WriteFile(path, []byte(source), 0o600))
	var out strings.Builder
	code = run(append(flags, path), &out)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return code, out.String(), string(text)
}

func TestWideCommentsAreReportedAndWrapped(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ source, want string }{
		"only the wide paragraph is refilled": {
			"// W W W W\n// a\n//\n// b\n// c\nvar v int",
			"// W W W\n// W a\n//\n// b\n// c\nvar v int",
		},
		"list items stay apart": {
			"// A list:\n//   - W W W W\n//     a\n//   - b\nvar v int",
			"// A list:\n//   - W W W\n//     W a\n//   - b\nvar v int",
		},
		"so do items with other markers": {
			"func f() {\n\t// 1) W W W W\n\t// 2) a\n\t// + b\n}",
			"func f() {\n\t// 1) W W\n\t//    W W\n\t// 2) a\n\t// + b\n}",
		},
		"a number does not become a list item": {
			"// W W W 12345. a\nvar v int",
			"// W W\n// W 12345. a\nvar v int",
		},
		"a tab counts as four columns": {
			"func f() {\n\t// W W W a\n}",
			"func f() {\n\t// W W W\n\t// a\n}",
		},
		"a directive is not joined": {
			"func f() {\n\t// W W W W\n\t//nolint:gosec // a\n\tf()\n}",
			"func f() {\n\t// W W W\n\t// W\n\t//nolint:gosec // a\n\tf()\n}",
		},
		"a comment after code moves above it": {
			"var v int // W W W W",
			"// W W W\n// W\nvar v int",
		},
		"a comment after a brace moves into the block": {
			"func f() { // W W W\n\tf()\n}",
			"func f() {\n\t// W W W\n\tf()\n}",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source := expand(c.source)
			code, report, after := runOn(t, source, "--check")
			assert.Equal(t, 1, code)
			assert.Contains(t, report, "run 'make fix'")
			assert.Equal(t, source, after, "--check changed the file")

			code, report, after = runOn(t, source)
			assert.Equal(t, 0, code, report)
			assert.Equal(t, expand(c.want), after)
		})
	}
}

func TestDirectivesAndCodeAreNotWrapped(t *testing.T) {
	t.Parallel()
	for name, source := range map[string]string{
		"string":    "var v = `\n// W W W W\n`",
		"directive": "var v int //nolint:unused // W W W W",
		"URL":       "// https://example.org/W/W/W/W\nvar v int",
		"output":    "func Example() {\n\t// Output:\n\t// W W W W\n}",
		"unordered": "func Example() {\n\t// Unordered output:\n\t// W W W W\n}",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, report, after := runOn(t, expand(source))
			assert.Equal(t, 0, code, report)
			assert.Equal(t, expand(source), after)
		})
	}
}

func TestUnsafeWrapsAreOnlyReported(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ source, want string }{
		"example of code": {"// Run:\n//\n//\tW W W W\nvar v int", "p.go:5: the comment ends in column 129"},
		"after a string":  {"var v = `a\nb` // W W W W", "p.go:4: the comment ends in column 129"},
		"heading":         {"// A.\n//\n// # W W W W\n//\n// B.\nvar v int", "p.go:5: "},
		"link":            {"// See [W W].\n//\n// [W W]: https://example.org/W\nvar v int", "p.go:5: "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, report, after := runOn(t, expand(c.source))
			assert.Equal(t, 1, code)
			assert.Contains(t, report, c.want)
			assert.Equal(t, expand(c.source), after)
		})
	}
}
