package main

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// budgets has the most words that each part of the manual may have, as wc -w counts them. They add
// up to 65,000.
var budgets = map[string]int{
	"start":      8_500,
	"validators": 12_000,
	"clouds":     4_000,
	"operate":    12_000,
	"runbook.md": 6_500,
	"reference":  19_000,
	"contribute": 3_000,
}

func TestManualStaysWithinItsBudgets(t *testing.T) {
	t.Parallel()
	manual := os.DirFS("../../docs")
	words := make(map[string]int)
	require.NoError(t, fs.WalkDir(manual, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".md" {
			return err
		}
		part, _, _ := strings.Cut(name, "/")
		if part == "README.md" {
			part = "contribute"
		}
		text, err := fs.ReadFile(manual, name)
		words[part] += len(strings.Fields(string(text)))
		return err
	}))
	require.Len(t, words, len(budgets), "each part needs a budget")
	for part, count := range words {
		t.Logf("%s: %d words", part, count)
		assert.LessOrEqual(t, count, budgets[part], "docs/%s is too long: remove a passage", part)
	}
}
