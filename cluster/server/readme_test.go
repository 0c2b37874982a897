package server

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	promiseTable = regexp.MustCompile(`(?m)^\| promise \| code \| test \|\n.*\n((?:\|.*\n)+)`)
	// linkedName is a link whose text is a name that its target declares.
	linkedName = regexp.MustCompile("\\[`(\\w+)`\\]\\(([^)]+)\\)")
)

func TestReadmeLeadsFromEachPromiseToCodeAndTest(t *testing.T) {
	t.Parallel()
	table := promiseTable.FindStringSubmatch(documentation(t)["README.md"])
	require.NotNil(t, table, "the README has the table in another format")
	for row := range strings.Lines(table[1]) {
		cells := strings.Split(strings.Trim(row, "|\n"), "|")
		require.Len(t, cells, 3, row)
		code := cells[1]
		tests := cells[2]
		assertLinkedNamesAreDeclared(t, code)
		assertLinkedNamesAreDeclared(t, tests)
		assert.Contains(t, tests, "[`Test")
	}
}

func assertLinkedNamesAreDeclared(t *testing.T, cell string) {
	t.Helper()
	links := linkedName.FindAllStringSubmatch(cell, -1)
	assert.NotEmpty(t, links, cell)
	assert.Len(t, links, strings.Count(cell, "]("), "a link's text is not a name: %s", cell)
	for _, link := range links {
		name := link[1]
		file := link[2]
		source, err := os.ReadFile(filepath.Join("..", "..", file))
		require.NoError(t, err)
		declaration := regexp.MustCompile(`(?m)^(func|func \([^)]+\)|type|kind:) ` + name + `\b`)
		assert.NotNil(t, declaration.Find(source), "%s does not declare %s: correct the README", file, name)
	}
}
