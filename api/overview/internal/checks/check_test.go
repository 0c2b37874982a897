package checks

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
)

// itemsOf returns what one check finds, before grace periods and causes apply.
func itemsOf(t *testing.T, c *Check, f *facts.Facts) []Item {
	t.Helper()
	require.True(t, slices.Contains(table, c), "add the check to table.go")
	items := c.items(f)
	for _, it := range items {
		require.Contains(t, c.Kinds, it.Kind, "add the kind of %q to the check's Kinds", it.Title)
	}
	return items
}

// onlyItemOf is like [itemsOf] for a check that must find exactly one item.
func onlyItemOf(t *testing.T, c *Check, f *facts.Facts) *Item {
	t.Helper()
	items := itemsOf(t, c, f)
	require.Len(t, items, 1)
	return &items[0]
}

// inSources returns the first group of each match in the package's source files.
func inSources(t *testing.T, pattern string) (groups []string) {
	t.Helper()
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	expression := regexp.MustCompile(pattern)
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range expression.FindAllStringSubmatch(string(source), -1) {
			groups = append(groups, match[1])
		}
	}
	require.NotEmpty(t, groups)
	return groups
}

func TestTableHasEveryCheckAndKind(t *testing.T) {
	t.Parallel()
	require.ElementsMatch(t, inSources(t, `(\w+) += Check\{`), inSources(t, `(?m)^\t&(\w+),$`),
		"list each check once in table.go")
	var codes []string
	for _, k := range Kinds() {
		codes = append(codes, k.Code)
	}
	require.ElementsMatch(t, inSources(t, `\bCode: +"(.*?)"`), codes, "list each kind in the Kinds of its check")
}

// The compiler checks that a kind is declared, but not that an item has one.
func TestItemBeginsWithItsKind(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"Kind"}, slices.Compact(inSources(t, `\bItem\{[{\s]*(\w+):`)))
}

func TestChecksFindNothingInAHealthyCluster(t *testing.T) {
	t.Parallel()
	f := factstest.New().Facts()
	for _, c := range table {
		require.Empty(t, itemsOf(t, c, f))
	}
}
