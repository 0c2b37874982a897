package kubefile

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
	"pgregory.net/rapid"
)

// The reference is the loader that kubectl uses.
func TestFilesAreCombinedAsByKubectl(t *testing.T) {
	t.Parallel()
	paths := []string{
		filepath.Join(t.TempDir(), "missing"), write(t, "empty", ""), write(t, "comment", "# nothing yet\n"),
	}
	for i := range 2 {
		for _, text := range []string{
			"current-context: c%d",
			"contexts: [{name: c0, context: {cluster: k%d, user: u}}, {name: c1, context: {cluster: k0, user: u}}]",
			"clusters: [{name: k0, cluster: {server: " +
				"'https://a%d.test'}}, {name: k1, cluster: {server: 'https://b%[1]d.test'}}]",
			"users: [{name: u, user: {tokenFile: token, as: person%d}}]",
			"{users: [{name: u, user: {token: " +
				"inline%d}}], clusters: [{name: k0, cluster: {server: 'https://c%[1]d.test'}}]}",
		} {
			path := write(t, "config", fmt.Sprintf("---\n"+text, i))
			require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(path), "token"), []byte("beside-"+path), 0o600))
			paths = append(paths, path)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		order := rapid.Permutation(paths).Draw(t, "order")
		merged, err := (&clientcmd.ClientConfigLoadingRules{Precedence: order}).Load()
		require.NoError(t, err)
		want, err := clientcmd.NewDefaultClientConfig(*merged, nil).ClientConfig()
		require.NoError(t, err)

		list, context, err := Locate(order, "")
		require.NoError(t, err)
		needed := filepath.SplitList(list)
		require.LessOrEqual(t, len(needed), 3)
		flat, err := FlattenAll(needed, context)
		require.NoError(t, err)
		got, err := ClientConfig(flat)
		require.NoError(t, err)
		require.Equal(t, want.Host, got.Host)
		require.Equal(t, want.BearerToken, got.BearerToken)
		require.Equal(t, want.Impersonate.UserName, got.Impersonate.UserName)
	})
}
