package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

func TestJSONIsAloneOnStandardOutput(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	key := cluster.Key(0).PublicKey().String()
	got := sh.run(t, allocateArgs(t.TempDir(), "a", "1", "teku", "--pod-uid", "uid", "-o", "json")...)
	var allocated map[string]any
	require.NoError(t, json.Unmarshal([]byte(got.out), &allocated), got.err)
	require.Subset(t, allocated, map[string]any{"pod": "a", "keys": []any{key}, "keystoresWritten": 1.0})
	require.NotContains(t, allocated, "secrets")
	require.Contains(t, got.err, "holds 1 key")

	require.JSONEq(t, `{"namespace":"default","pod":"a","podUid":"uid","outcome":"free","keys":["`+key+`"]}`,
		sh.prints(t, "release --pod a --quiet -o json"))
	require.Empty(t, sh.run(t, "release", "--pod", "a", "-o", "json").out, "after a failure")
	require.Contains(t, sh.prints(t, "version -o yaml"), "version: v1.2.3\n")
	require.Equal(t, sh.prints(t, "version"), sh.export("OUTPUT=monday.backup").prints(t, "version"))
}

func TestDocumentsStayOffStandardError(t *testing.T) {
	t.Parallel()
	sh := withEveryKind(t)
	for line, secret := range map[string]string{"kubeconfig get shop/web": "client-key-data", "credential --ref shop/web/eu": "PRIVATE KEY"} {
		got := sh.run(t, strings.Fields(line+" -o json")...)
		require.Contains(t, got.out, secret)
		require.NotContains(t, got.err, secret)
	}
}
