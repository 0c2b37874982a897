package cli

import (
	"io"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

func TestAuditorListsTokensAndRecords(t *testing.T) {
	t.Parallel()
	_, sh := withPool(t)
	token := filepath.Join(t.TempDir(), "token")
	sh.prints(t, "tokens create eve --role auditor --out "+token)
	require.Regexp(t, `LAST USED\n.* auditor .* unknown\n`, sh.prints(t, "tokens list"))

	asAuditor := " --token-file " + token
	require.NotContains(t, sh.prints(t, "tokens list"+asAuditor), "unknown")
	require.Contains(t, sh.prints(t, "audit list"+asAuditor), "auditor eve")
	require.Contains(t, sh.run(t, "tokens", "revoke", "eve", "--token-file", token).err, "has the role auditor")
}

func TestAuditorTokenSaysThatALeaderIsTooOld(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/tokens" {
			return false
		}
		w.Header().Set("X-Request-Id", "r")
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusBadRequest)
		_, _ = io.WriteString(w, `{"type":"invalid-field","title":"Invalid field","status":400,"field":"role",`+
			`"detail":"must be admin","requestId":"r"}`)
		return true
	}
	at(cluster).rejects(t, "tokens create eve --role auditor", ExitFailure, "upgrade all members")
}
