package clouds

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryReasonIsInTheAPIDocument(t *testing.T) {
	t.Parallel()
	find := func(pattern, text string) (list []string) {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			list = append(list, match[1])
		}
		return list
	}
	source, err := os.ReadFile("reason.go")
	require.NoError(t, err)
	document, err := os.ReadFile("../../api/openapi.yaml")
	require.NoError(t, err)
	sent := append(find(`\tCode\w+ = "(.*)"`, string(source)), CodeStuck, "expired") // the API adds the last one
	described := find(`(?s)\n    WaitReason:(.*?)\n        message:`, string(document))
	require.Len(t, described, 1)
	require.ElementsMatch(t, sent, find("`(.*?)`", described[0]))
}
