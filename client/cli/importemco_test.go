package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli/internal/clouds"
	"github.com/keysteward/keysteward/client/clienttest"
)

const emcoToken = "the-token-of-emco"

// playEMCO serves answers in EMCO's form, with replacements, and returns the command that imports
// them.
func playEMCO(t *testing.T, apiServer string, replacements ...string) string {
	t.Helper()
	text, err := os.ReadFile("../internal/emco/testdata/answers.json")
	require.NoError(t, err)
	var answers map[string]json.RawMessage
	require.NoError(t, json.Unmarshal([]byte(strings.NewReplacer(replacements...).Replace(string(text))), &answers))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || strings.Contains(r.Header.Get("Authorization"), clienttest.Token) {
			t.Errorf("EMCO got %s %s with %v", r.Method, r.URL, r.Header)
		}
		switch {
		case r.Header.Get("Authorization") != "Bearer "+emcoToken:
			w.WriteHeader(http.StatusUnauthorized)
		case r.Header.Get("Accept") == "application/octet-stream":
			fmt.Fprintf(w,
				`{apiVersion: v1, kind: Config, current-context: c,
				contexts: [{name: c, context: {cluster: k, user: u}}],
  clusters: [{name: k, cluster: {server: %q}}], users: [{name: u, user: {token: admin-secret}}]}`, apiServer)
		case answers[r.URL.Path] != nil:
			_, _ = w.Write(answers[r.URL.Path])
		case strings.HasSuffix(r.URL.Path, "/cluster-references"):
			w.WriteHeader(http.StatusBadRequest)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	t.Cleanup(server.Close)
	return "clouds import-emco --server " + server.URL + " --emco-token-file " + writeFile(t, emcoToken)
}

func importTarget(t *testing.T) (*clienttest.Cluster, shell) {
	t.Helper()
	cluster := clienttest.Start(t, 1)
	return cluster, at(cluster)
}

func TestImportEMCO(t *testing.T) {
	t.Parallel()
	const (
		objects   = 16
		apiServer = "https://eu.example:6443"
	)
	cluster, sh := importTarget(t)
	line := playEMCO(t, apiServer)
	onlyReads := func(line string) string {
		before := len(cluster.Requests())
		out := sh.prints(t, line)
		for _, r := range cluster.Requests()[before:] {
			require.Equal(t, http.MethodGet, r.Method, r.Path)
		}
		return out
	}
	require.Equal(t, objects, strings.Count(onlyReads(line+" --dry-run -o json"), `"new"`))

	out := sh.prints(t, line)
	require.Equal(t, objects, strings.Count(out, "created  "))
	for _, text := range []string{
		"clouds instantiate shop web", "web-roleBindingN", "in Keysteward its user is draft", clouds.EMCOWarning,
	} {
		require.Contains(t, out, text)
	}
	require.NotContains(t, out, "admin-secret")
	require.Equal(t, apiServer, cluster.Registered("acme", "eu").Server)
	require.Equal(t, objects, strings.Count(onlyReads(line), "unchanged"))

	sh.rejects(t, "clouds update shop web", ExitFailure, "instantiate it first")
	sh.do(t, "clouds instantiate shop web --wait", "clouds instantiate shop admin --wait",
		"clouds permissions delete shop web nodes")
	out = onlyReads(playEMCO(t, apiServer, `"20"`, `"30"`, "r7", "a-password"))
	require.Equal(t, objects-3, strings.Count(out, "unchanged"), out)
	require.Contains(t, out, `pods: "30" -> "20"`)
	require.Contains(t, out, "not added because the cloud was already instantiated in Keysteward")
	require.NotContains(t, out, "a-password")

	got := sh.run(t, strings.Fields(playEMCO(t, "https://other.example"))...)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.out, "is https://other.example in EMCO, but "+apiServer+" in Keysteward")
}

func TestImportEMCOContinuesAfterRefusedObjects(t *testing.T) {
	t.Parallel()
	_, sh := importTarget(t)
	line := playEMCO(t, "", `"gitOpsType": ""`, `"gitOpsType": "fluxcd"`, `["list"]`, `["read"]`, `"empty"`, `"../x"`)
	got := sh.run(t, strings.Fields(line)...)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "5 of 14 objects")
	for _, text := range []string{
		"through GitOps", "cluster acme/eu was not imported", `invalid verb "read"`, "created    cloud shop/draft",
	} {
		require.Contains(t, got.out, text)
	}
	sh.do(t, "clouds clusters register acme eu --context admin --kubeconfig "+
		adminKubeconfig(t, "https://eu.example:6443", nil))
	require.Contains(t, sh.run(t, strings.Fields(line)...).out, "created    reference shop/web/eu")
}

func TestImportEMCOAddresses(t *testing.T) {
	t.Parallel()
	cluster, sh := importTarget(t)
	line := playEMCO(t, "https://eu.example") + " --dry-run"
	address := strings.Fields(line)[3]
	loggedIn(t, cluster).prints(t, line+" --context prod --dcm "+address+"/v2/")
	shell{}.prints(t, line+" --to "+cluster.URLs()[0]+" --token-file "+cluster.TokenFile())
	shell{}.rejects(t, line, ExitUsage, "--to is required")
	sh.rejects(t, "clouds import-emco", ExitUsage, "the address of EMCO")
	require.NotContains(t, sh.fails(t, line+" --emco-token-file "+writeFile(t, "")), " --token-file")
	sh.rejects(t, line+" --clm emco:9061", ExitUsage, "--clm: expected a URL")
	sh.rejects(t, line+" --clm "+address+"/other", ExitFailure, "with --clm and --dcm")
	sh.rejects(t, "clouds import-emco --server "+address, ExitFailure, "--emco-token-file")
	sh.rejects(t, playEMCO(t, "", `[{"metadata"`, `[1, {"metadata"`), ExitFailure, "is not EMCO's API")
}
