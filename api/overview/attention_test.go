package overview

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryCodeIsDocumented(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../docs/monitoring.md")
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
