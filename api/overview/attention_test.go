package overview

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/shell"
)

// The compiler checks that a kind is declared, but not that an item has one.
func TestEveryItemBeginsWithItsKind(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	firstField := regexp.MustCompile(`\bitem\{[{\s]*(\w+):`)
	found := 0
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, literal := range firstField.FindAllStringSubmatch(string(source), -1) {
			require.Equal(t, "kind", literal[1], file)
			found++
		}
	}
	require.Positive(t, found)
}

func TestNamesInCommandsStayText(t *testing.T) {
	t.Parallel()
	require.Equal(t, `--pod web-0 'a $b' 'it'\''s' ''`, shell.Join("--pod", "web-0", "a $b", "it's", ""))
}

func TestMembersThatConfirmDifferentlyAreNamed(t *testing.T) {
	t.Parallel()
	settings := beacon.ConfirmReport{Needed: 1, Mode: beacon.Strict, Views: make([]beacon.View, 1)}
	confirms := receivedReport{Report: Report{Signer: true, Confirmation: settings}}
	s := &fullOverview{reports: map[string]receivedReport{
		"1": confirms,
		"2": confirms,
		"3": {Report: Report{Signer: true}},
	}}
	s.cluster.Members = []wire.MemberFigures{{ID: "1", Name: "a"}, {ID: "2", Name: "b"}}
	require.Empty(t, s.confirmationItems())
	s.cluster.Members = append(s.cluster.Members, wire.MemberFigures{ID: "3", Name: "c"})
	require.Contains(t, s.confirmationItems()[0].text, "a, b: 1 of 1, strict; c: no confirmation")
}
