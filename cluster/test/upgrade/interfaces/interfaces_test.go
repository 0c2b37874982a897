package interfaces_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/test/upgrade/interfaces"
)

func TestRemovedAndChangedLinesAreFound(t *testing.T) {
	t.Parallel()
	before := []string{"keysteward keys", "keysteward keys --state string", "keysteward keys -o"}
	require.Empty(t, interfaces.Removed(before, append([]string{"keysteward new"}, before...)), "additions are allowed")
	gone := interfaces.Removed(before, []string{"keysteward keys", "keysteward keys --state int"})
	require.Equal(t, before[1:], gone)
	text := interfaces.Complaint("commands.txt", gone)
	require.Contains(t, text, "keysteward keys --state string")
	require.Contains(t, text, "Released interfaces stay")
}
