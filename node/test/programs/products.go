package programs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// product is a program of this module. Tests build their own copies, and leave the programs of
// `make build` alone.
type product struct {
	source string // the main package
	tags   string
	file   string // relative to bin/test
}

var products = map[string]product{
	"keysteward":            {source: ".", file: "keysteward"},
	"keysteward-local":      {source: "./cluster/local/keysteward-local", file: "keysteward-local"},
	"keysteward-failpoints": {source: ".", tags: "failpoints", file: "failpoints/keysteward"},
}

// build returns the path of the up-to-date program. It passes no flag to the compiler, so that the
// packages that were compiled for the tests are used again.
func (p product) build(root string) (string, error) {
	if err := p.dependOnSources(root); err != nil {
		return "", err
	}
	path := filepath.Join(root, "bin", "test", p.file)
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return "", err
	}
	// The tests of several packages may ask for the program at once. The first test links the
	// program, and the others find it up to date.
	lock, err := os.Create(path + ".lock")
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", lock.Name(), err)
	}
	_, err = run(root, "go", "build", "-buildvcs=false", "-tags", p.tags,
		"-ldflags", "-s -w -X main.version=test", "-o", path, p.source)
	return path, err
}

// dependOnSources calls Stat on each source file of the program: go test caches a result only while
// no file that the test accessed has changed, and could otherwise repeat a result for an outdated
// program.
func (p product) dependOnSources(root string) error {
	const files = `{{with .Module}}{{if .Main}}{{$.Dir}}{{range $.GoFiles}}
{{$.Dir}}/{{.}}{{end}}{{range $.EmbedFiles}}
{{$.Dir}}/{{.}}{{end}}{{end}}{{end}}`
	out, err := run(root, "go", "list", "-buildvcs=false", "-tags", p.tags, "-deps", "-f", files, p.source)
	if err != nil {
		return fmt.Errorf("list source files: %w", err)
	}
	for file := range strings.FieldsFuncSeq(out, func(r rune) bool { return r == '\n' }) {
		if _, err := os.Stat(file); err != nil {
			return err
		}
	}
	return nil
}
