package overview

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

func TestEveryCodeIsDocumented(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../docs/operate/monitoring.md")
	require.NoError(t, err)
	rows := regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\| (critical|warning) ").FindAllStringSubmatch(string(text), -1)
	require.Len(t, rows, len(kinds))
	for _, row := range rows {
		require.EqualValues(t, row[2], kinds[row[1]].severity, row[1])
	}
}

func TestNamesInCommandsStayText(t *testing.T) {
	t.Parallel()
	require.Equal(t, `--pod web-0 'a $b' 'it'\''s' ''`, shell("--pod", "web-0", "a $b", "it's", ""))
}

func TestMembersThatConfirmDifferentlyAreNamed(t *testing.T) {
	t.Parallel()
	settings := beacon.ConfirmReport{Needed: 1, Mode: beacon.Strict, Views: make([]beacon.View, 1)}
	confirms := received{Report: Report{Signer: true, Confirmation: settings}}
	s := &snapshot{reports: map[string]received{"1": confirms, "2": confirms, "3": {Report: Report{Signer: true}}}}
	s.cluster.Members = []wire.MemberFigures{{ID: "1", Name: "a"}, {ID: "2", Name: "b"}}
	require.Empty(t, s.confirmationItems())
	s.cluster.Members = append(s.cluster.Members, wire.MemberFigures{ID: "3", Name: "c"})
	require.Contains(t, s.confirmationItems()[0].text, "a, b: 1 of 1, strict; c: no confirmation")
}
