// Package programs finds the programs that tests start: keysteward, keysteward-failpoints,
// keysteward-local, and tools such as geth or kube-apiserver. It builds missing and outdated ones,
// so that a single test works in a new clone. Our own programs need only Go; scripts/tool gets the
// others.
package programs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// Path returns the path of an up-to-date program.
func Path(t testing.TB, name string) string {
	t.Helper()
	path, err := Find(name)
	require.NoError(t, err)
	return path
}

// Released returns the path of keysteward, built from the commit of a release. The only supported
// build tag is failpoints.
func Released(t testing.TB, commit string, tag ...string) string {
	t.Helper()
	root, err := Root()
	require.NoError(t, err)
	out, err := run(root, filepath.Join(root, "scripts", "test", "older"), append([]string{commit}, tag...)...)
	require.NoError(t, err, "the released version cannot be built")
	return out
}

var found sync.Map // name to func() (string, error)

// Find is Path for callers without a test. Results are cached.
func Find(name string) (path string, err error) {
	once, _ := found.LoadOrStore(name, sync.OnceValues(func() (string, error) { return build(name) }))
	return once.(func() (string, error))()
}

func build(name string) (path string, err error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	if p, ours := products[name]; ours {
		path, err = p.build(root)
	} else {
		path, err = run(root, filepath.Join(root, "scripts", "tool"), name)
	}
	if err != nil {
		return "", fmt.Errorf("build %s: %w", name, err)
	}
	_, err = os.Stat(path) // go test takes no result from its cache if the program has changed
	return path, err
}

// Root returns the root folder of the repository.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "scripts", "tool")); err == nil {
			return dir, nil
		}
	}
	return "", errors.New("no parent folder contains scripts/tool")
}

// run returns the trimmed output of a program. The program survives the end of the calling test,
// because other tests may be waiting for it.
func run(dir, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(context.Background(), program, args...) //nolint:gosec // go, or our own script
	var out, log bytes.Buffer
	cmd.Dir = dir
	cmd.Stdout = &out
	cmd.Stderr = &log
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%w\n%s", err, &log)
	}
	return strings.TrimSpace(out.String()), nil
}
