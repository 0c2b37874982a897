package brokenbuild

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const example = `package p
const least = 1
var most = 9
func fits(n int) bool { return n >= least && n <= most }
func shrink() { most-- }
`

func TestEachBuildGetsOnlyItsOwnEdits(t *testing.T) {
	t.Parallel()
	s, err := parse(example)
	require.NoError(t, err)
	require.NoError(t, s.add("a", []Edit{{from: ">=", to: ">"}, {from: "<=", to: "<"}, {from: "9", to: "8"}}))
	require.NoError(t, s.add("b", []Edit{{from: "--", to: "++"}, {from: "9", to: "7"}}))
	require.Equal(t, `package p
const least = 1
var most = brokenValue("a", 8, brokenValue("b", 7, 9))
func fits(n int) bool {if brokenBuild == "a" { return func() bool { return n > least && n < most }() }; `+
		`return n >= least && n <= most }
func shrink() {if brokenBuild == "b" { func() { most++ }(); return }; most-- }
`, s.String())
}

func TestEditThatDoesNotFitIsRefused(t *testing.T) {
	t.Parallel()
	for from, want := range map[string]string{
		"grow":      "occurs 0 times",
		"least":     "occurs 2 times",
		"1":         "not within",
		"n int":     "not within",
		"n <= most": "expected operand",
	} {
		s, err := parse(example)
		require.NoError(t, err)
		require.ErrorContains(t, s.add("a", []Edit{{from: from}}), want, from)
	}
}
