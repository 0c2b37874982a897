package server

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/textfile/texttest"
)

const kubeconfigOfServer = `{"apiVersion":"v1","kind":"Config","current-context":"c",
"clusters":[{"name":"c","cluster":{"server":%q}}],
"contexts":[{"name":"c","context":{"cluster":"c"}}]}`

// initSecretsWithoutPermissions runs the command against a Kubernetes API that forbids everything.
// It returns the kinds of objects that the command has asked for, and its errors.
func initSecretsWithoutPermissions(t *testing.T, flags string) (kinds []string, stderr string) {
	t.Helper()
	var mu sync.Mutex
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		kind, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/api/v1/namespaces/ns/"), "/")
		mu.Lock()
		defer mu.Unlock()
		kinds = append(kinds, kind)
		w.WriteHeader(http.StatusForbidden)
	}))
	kubeconfig := texttest.File(t, fmt.Sprintf(kubeconfigOfServer, api.URL))
	args := strings.Fields("server init-secrets --namespace=ns " + flags)
	code, stderr := runServer(t, append(args, "--kubernetes="+kubeconfig))
	api.Close()
	require.NotZero(t, code, flags)
	return kinds, stderr
}

func TestInitSecretsRejectsIncompleteFlags(t *testing.T) {
	t.Parallel()
	for flags, says := range map[string]string{
		"":                 "no Secrets requested",
		"--copy-ca-from=a": "must be set together",
		"--copy-ca-to=b":   "must be set together",
		"--copy-ca-from=a --copy-ca-to=b --api-tls=c": "need host names",
	} {
		kinds, stderr := initSecretsWithoutPermissions(t, flags)
		require.Contains(t, stderr, says, flags)
		require.Empty(t, kinds, flags)
	}
}

func TestInitSecretsDoesOnlyWhatItsFlagsName(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string][]string{
		"--kek=k":                                 {"secrets"},
		"--copy-ca-from=a --copy-ca-to=b":         {"configmaps"},
		"--copy-ca-from=a --copy-ca-to=b --kek=k": {"secrets", "configmaps"},
	} {
		kinds, stderr := initSecretsWithoutPermissions(t, flags)
		require.Equal(t, len(want), strings.Count(stderr, "(get "), stderr)
		require.NotContains(t, stderr, "no Secrets requested", flags)
		require.Equal(t, want, kinds, flags)
	}
}
