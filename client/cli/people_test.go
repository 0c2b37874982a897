package cli

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPeopleCommandsSayWhatRemains(t *testing.T) {
	t.Parallel()
	_, sh := instantiated(t)
	sh.do(t, "tokens create kim@example.org --role admin", "people suspend --subject Kim")
	got := sh.run(t, "people", "suspend", "Kim@example.org")
	require.Zero(t, got.code)
	require.Regexp(t, "admin token kim@example.org.*tokens revoke [0-9a-f]{16}", got.err)
	require.Contains(t, got.out, "not revoked: 1 access token")
	sh.do(t, "people list KIM@Example.org", "people list subject:Kim")
	require.Contains(t, sh.fails(t, "people list subject:kim"), "not found")
	require.Contains(t, sh.run(t, "people", "resume", "KIM@example.org").out, "the person must sign in again")
}

func TestIncompleteSuspensionFailsAndNamesDownloads(t *testing.T) {
	t.Parallel()
	cluster, sh := instantiated(t)
	cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w,
			`{"suspension":{"email":"o'n@x"},`+
				`"gaps":["the gap"],"downloads":[{"caller":"O'N@x","action":"key.export"}]}`)
		return true
	}
	got := sh.run(t, "people", "suspend", "o'n@x")
	require.Equal(t, 1, got.code)
	require.Contains(t, got.err, `audit list --action key.export --caller 'O'\''N@x'`)
	require.Regexp(t, "may still have access: the gap\n$", got.err)
}

func TestSuspensionNamesASharedAddressAndARemainingRole(t *testing.T) {
	t.Parallel()
	cluster, sh := instantiated(t)
	cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w,
			`{"suspension":{"email":"oncall@x","subjects":["bob","dan"]},"subjects":["bob","dan"],"renamed":["bob"]}`)
		return true
	}
	got := sh.run(t, "people", "suspend", "oncall@x")
	require.Contains(t, got.err, "several OIDC subjects have used this address")
	require.Regexp(t, "keeps any role .* people suspend subject:bob\n$", got.out)
}
