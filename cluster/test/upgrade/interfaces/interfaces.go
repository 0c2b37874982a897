// Package interfaces protects released interfaces: commands and flags, environment variables,
// metrics, alert names, the values of both charts, the HTTP API, and the exported names of the
// supported Go packages. Each has a file here that lists it. Tests fail if the present code lacks a
// line.
//
// `make freeze` adds the lines of a commit that is being released; until then an interface may
// change. A line is removed only if users gain from the change, and the changelog has the upgrade
// step.
package interfaces

import (
	"embed"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

//go:embed *.txt
var lists embed.FS

// Record is the environment variable with which `make freeze` makes the tests add new lines. Its
// value is the path of this folder.
const Record = "KEYSTEWARD_RECORD_INTERFACES"

// Check fails the test if a line of the file is missing from now, the lines of the present code.
func Check(t testing.TB, file string, now []string) {
	t.Helper()
	text, err := lists.ReadFile(file)
	require.NoError(t, err)
	before := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	if gone := Removed(before, now); len(gone) > 0 {
		t.Fatal(Complaint(file, gone))
	}
	if dir := os.Getenv(Record); dir != "" {
		all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(before, now))))
		//nolint:gosec // a source file
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(strings.Join(all, "\n")+"\n"), 0o644))
	}
}

// Removed returns the lines of before that are not in now.
func Removed(before, now []string) (gone []string) {
	sorted := slices.Sorted(slices.Values(now))
	for _, line := range before {
		if _, found := slices.BinarySearch(sorted, line); !found {
			gone = append(gone, line)
		}
	}
	return gone
}

// Complaint returns the error message for removed lines.
func Complaint(file string, gone []string) string {
	return fmt.Sprintf("removed or changed, and in cluster/test/upgrade/interfaces/%s:\n  %s\n"+
		"Released interfaces stay: keep each working, or delete its line and add an upgrade step to the changelog.",
		file, strings.Join(gone, "\n  "))
}
