package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBrokenBuildsFitTheSources(t *testing.T) {
	t.Parallel()
	require.NoError(t, allEdits("../../../..").Check())
	for _, b := range builds {
		require.True(t, b.isControl() || b.expected != "", "%s needs an expected violation", b.name)
		require.Equal(t, b.isControl(), b.name == "intact-"+b.phase, "%s needs edits", b.name)
	}
}

func TestOnlyTheExpectedResultCounts(t *testing.T) {
	t.Parallel()
	broken := build{expected: "is slashable", edits: []edit{{}}}
	control := build{}
	for name, c := range map[string]struct {
		build build
		run   result
		want  int
	}{
		"detected":     {broken, result{exitFailed, "1 VIOLATIONS\na vote is slashable"}, exitPassed},
		"not detected": {broken, result{exitPassed, "no violation"}, exitFailed},
		"another violation": {
			broken, result{exitFailed, "COULD NOT JUDGE: is slashable\n1 VIOLATIONS\nmissed duty"}, exitFailed,
		},
		"busy machine":   {broken, result{exitUnjudged, "COULD NOT JUDGE: is slashable"}, exitUnjudged},
		"control passes": {control, result{exitPassed, "no violation"}, exitPassed},
		"control fails":  {control, result{exitFailed, "1 VIOLATIONS\nmissed duty"}, exitFailed},
	} {
		code, _, _ := c.build.evaluate(c.run)
		require.Equal(t, c.want, code, name)
	}
}

func TestMistypedNameIsRefused(t *testing.T) {
	t.Parallel()
	_, err := choose([]string{"term-check", "history-los"})
	require.ErrorContains(t, err, `unknown build "history-los"`)
}
