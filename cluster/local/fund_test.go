package local

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFundRejectsInvalidInput(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		args []string
		want string
	}{
		"no amount":  {[]string{"fund", "--dir", t.TempDir()}, "--eth 0: expected 1"},
		"no cluster": {[]string{"fund", "--dir", t.TempDir(), "--eth", "1"}, "is the cluster running?"},
		"too much":   {[]string{"--funding-eth", "1000000001"}, "at most"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cmd := Command("v", nil)
			cmd.SetArgs(test.args)
			require.ErrorContains(t, cmd.ExecuteContext(t.Context()), test.want)
		})
	}
	dir := t.TempDir()
	require.NoError(t, (&ClusterFile{}).write(dir))
	_, _, err := fund(t.Context(), dir, 1)
	require.ErrorContains(t, err, "practically unlimited balance")
}
