package clouds

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIsEmailAddress(t *testing.T) {
	t.Parallel()
	longest := strings.Repeat("ä", 64) + "@" + strings.Repeat("ö", 190)
	for _, text := range []string{"alice@example.org", "o'neil+k8s@example.org", longest} {
		require.True(t, isEmailAddress(text), text)
	}
	for _, text := range []string{
		"a" + longest, longest + "a", "alice", "alice@", "@example.org", "*@example.org", "mailto:alice@example.org",
		"Alice <alice@example.org>",
		"alice@example.org,bob@example.org", "\u200balice@example.org", "alice@example.org\n",
	} {
		require.False(t, isEmailAddress(text), text)
	}
}
