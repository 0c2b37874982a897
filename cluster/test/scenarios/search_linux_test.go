//go:build integration

package scenarios

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/test/logtest"
)

// TestSecretsLeakNowhere creates every kind of secret in a cluster with TLS and debug logs,
// sends invalid requests and kills nodes. Then it searches for the secrets in data folders,
// snapshots, logs, audit files, pages, metrics, errors, /proc and all traffic.
func TestSecretsLeakNowhere(t *testing.T) {
	t.Parallel()
	r := newSecretSearch(t)
	r.createAllSecrets()
	r.requireManipulationFails()
	r.sendSecretsInInvalidRequests()
	r.sendKubeconfigsInInvalidRequests()
	r.killLeaders()
	r.readCloudPages()
	for i := range r.Count() {
		for page, answer := range readPages(t, r.API(i), r.AdminToken()) {
			r.searchTextLater(page, string(answer))
		}
	}
	r.recordProcesses()
	require.NoError(t, r.Stop())
	r.capture.stop(t)
	r.addKeyringSecrets()

	s := newSearcher(slices.Concat(r.secrets, controls("searched-0"), r.markers(),
		[]secret{secretText("control: cloud", "searched-cloud")}))
	p := places{}
	for _, search := range r.searches {
		search(p, s)
	}
	for i := range r.Count() {
		p.addFolder(t, s, r.Path(nodeName(i)))
		r.snapshot(p, s, i)
	}
	p.addFolder(t, s, r.Path("temporary"))
	r.requireTraffic(p, s)
	p.requireNone(t)
	r.requireControls(p)
	var size int64
	for _, w := range p {
		size += w.size
	}
	t.Logf("searched for %d secrets in %d places with %d bytes", len(r.secrets), len(p), size)
}

// secretSearch is a cluster whose secrets must not appear in any output.
type secretSearch struct {
	*launcher

	t          *testing.T
	kubernetes *kubetest.Cluster // of its logical clouds

	capture  *capture
	secrets  []secret
	mu       sync.Mutex
	searches []func(places, *searcher) // run when all secrets are known
	pids     []int
}

func newSecretSearch(t *testing.T) *secretSearch {
	t.Helper()
	var printed logtest.Log
	traces := newReceiver(t)
	l := newLauncher(t, 3, withTLS, func(o *local.NodesOptions) { o.Output = &printed })
	temporary := l.Path("temporary")
	require.NoError(t, os.Mkdir(temporary, 0o700))
	// aborted nodes print all stacks
	l.Env = []string{"TMPDIR=" + temporary, "GOTRACEBACK=crash", "OTEL_BSP_SCHEDULE_DELAY=200"}
	l.Flags = func(int) []string {
		return []string{
			"--seal", "passphrase:" + l.Path("passphrase"), "--seal", "file:" + l.Path("next-kek"),
			"--log-level", "debug", "--log-format", "json", "--otlp-endpoint", traces.URL,
		}
	}
	r := &secretSearch{launcher: l, t: t, kubernetes: kubetest.Start(t, kubetest.WithSigner())}
	r.capture = startCapture(t, r.ports())
	r.searchLater(func(p places, s *searcher) { p.add(s, "console", []byte(printed.String())) })
	r.searchLater(func(p places, s *searcher) {
		require.Contains(t, string(traces.raw), "deposit signed") // no lock: the nodes have stopped
		p.add(s, "traces", traces.raw)
	})
	return r
}

// ports returns the ports of the API, Raft, Kubernetes and the chain.
func (r *secretSearch) ports() []int {
	return append(r.Ports(), r.kubernetesPort())
}

// searchLater registers a search for the time when all secrets are known.
func (r *secretSearch) searchLater(look func(places, *searcher)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.searches = append(r.searches, look)
}

// searchTextLater is searchLater for a text.
func (r *secretSearch) searchTextLater(place, text string) {
	r.searchLater(func(p places, s *searcher) { p.add(s, place, []byte(text)) })
}

func (r *secretSearch) add(secrets ...secret) { r.secrets = append(r.secrets, secrets...) }

// run runs a client command. Its output and command line are searched later.
func (r *secretSearch) run(name string, args ...string) (string, error) {
	r.t.Helper()
	return r.runArgs(r.ClientArgs(r.AdminToken(), name, args...))
}

func (r *secretSearch) runArgs(args []string) (string, error) {
	r.t.Helper()
	out := new(logtest.Log)
	err := r.Execute(r.t.Context(), args, out, out)
	r.searchTextLater("client command "+strings.Join(args, " "), out.String())
	r.searchTextLater("command lines", strings.Join(args, " ")+"\n")
	return out.String(), err
}

func (r *secretSearch) mustRun(name string, args ...string) string {
	r.t.Helper()
	out, err := r.run(name, args...)
	require.NoError(r.t, err, out)
	return out
}

// markers are sent unencrypted to every port, and must be found there to prove that the search
// works.
func (r *secretSearch) markers() (list []secret) {
	for _, port := range r.ports() {
		list = append(list, secretText("control: marker of "+strconv.Itoa(port), marker(port)))
	}
	return list
}

func marker(port int) string { return fmt.Sprintf("unencrypted marker for port %d", port) }

// requireTraffic searches all traffic. It requires that each marker is found, and that all other
// connections to nodes use TLS.
func (r *secretSearch) requireTraffic(p places, s *searcher) {
	r.t.Helper()
	plain := map[string]int{}
	for _, f := range r.capture.search(r.t, s, p, r.ports()) {
		if !f.isTLS() {
			plain[f.place]++
		}
	}
	for i, port := range r.ports() {
		name := "control: marker of " + strconv.Itoa(port)
		to := "to " + strconv.Itoa(port)
		require.True(r.t, slices.ContainsFunc(slices.Collect(maps.Keys(p)), func(place string) bool {
			return strings.HasPrefix(place, "traffic "+to+",") && p[place].found[name]
		}), "the marker for port %d was not captured", port)
		// The chain has no TLS. Kubernetes' components connected to its API before the capture, so
		// their TLS handshakes are missing.
		if i < len(r.ports())-2 {
			require.Equal(r.t, 1, plain[to], "connections %s without TLS, including the marker's", to)
		}
	}
}

// recordProcesses records command lines and environments of the nodes' processes.
func (r *secretSearch) recordProcesses() {
	r.t.Helper()
	for i := range r.Count() {
		pid := r.PID(i)
		r.pids = append(r.pids, pid)
		for _, name := range []string{"cmdline", "environ"} {
			place := fmt.Sprintf("/proc/%d/%s", pid, name)
			content, err := os.ReadFile(place)
			require.NoError(r.t, err)
			r.searchLater(func(p places, s *searcher) { p.add(s, place, content) })
		}
		limits, err := os.ReadFile(fmt.Sprintf("/proc/%d/limits", pid))
		require.NoError(r.t, err)
		require.Regexp(r.t, `Max core file size +0 +0 `, string(limits))
	}
}

// requireControls requires that known texts were found, which proves that the search works.
func (r *secretSearch) requireControls(p places) {
	r.t.Helper()
	for i := range r.Count() {
		p.requireControls(r.t, r.Path(), i, r.API(i), r.pids[len(r.pids)-3+i])
		p.requireFound(r.t, "control: pod", "snapshot of "+nodeName(i))
		for _, place := range []string{"snapshot of " + nodeName(i), r.Path(nodeName(i), "audit.jsonl")} {
			p.requireFound(r.t, "control: cloud", place)
		}
		p.requireFoundIn(r.t, "control: cloud", r.Path(nodeName(i), "data", raftlog.Folder))
	}
	p.requireFound(r.t, "control: pod", "content seen by the proxy")
	cores, err := filepath.Glob("core*")
	require.NoError(r.t, err)
	require.Empty(r.t, cores, "a core dump")
}

// sendSecretsInInvalidRequests sends requests with secrets in wrong fields.
func (r *secretSearch) sendSecretsInInvalidRequests() {
	t := r.t
	t.Helper()
	mnemonic := readText(t, r.MnemonicFile())
	wrong := "ks_" + strings.Repeat("0f1e2d3c", 8)
	r.add(secretText("wrong token", wrong))
	key := r.secrets[slices.IndexFunc(r.secrets, func(s secret) bool { return s.name == "validator key" })]
	leaked := "0x" + string(key.forms[2]) + string(key.forms[len(key.forms)/2+2])
	token := readText(t, r.OperatorToken())
	for name, c := range map[string]struct{ method, path, authorization, body string }{
		"wrong token":         {http.MethodGet, "/v1/keys", "Bearer " + wrong, ""},
		"wrong scheme":        {http.MethodGet, "/v1/keys", "Basic " + token, ""},
		"token with more":     {http.MethodGet, "/v1/keys", "Bearer " + token + " " + mnemonic, ""},
		"token in the query":  {http.MethodGet, "/v1/keys?token=" + token, "Bearer " + token, ""},
		"token as a value":    {http.MethodGet, "/v1/keys?state=" + token, "Bearer " + token, ""},
		"token as a path":     {http.MethodGet, "/" + token, "", ""},
		"secret key as a key": {http.MethodGet, "/v1/keys/" + leaked, "Bearer " + token, ""},
		"words in the body": {
			http.MethodPost, "/v1/allocations", "Bearer " + token, `{"mnemonic":"` + mnemonic + `"}`,
		},
		"words as a number": {http.MethodPost, "/v1/allocations", "Bearer " + token, `{"keys":"` + mnemonic + `"}`},
		"secret key as a pod": {
			http.MethodPost, "/v1/allocations", "Bearer " + token,
			`{"namespace":"default","pod":"` + leaked + `!","podUid":"1","keys":1}`,
		},
		"body that ends early": {
			http.MethodPut, "/v1/seed", "Bearer " + readText(t, r.AdminToken()), `{"sealed":"` + mnemonic,
		},
		"words and no JSON": {http.MethodPut, "/v1/seed", "Bearer " + readText(t, r.AdminToken()), mnemonic},
		"keys in the clear": {
			http.MethodPost, "/v1/keys/import", "Bearer " + readText(t, r.AdminToken()), `{"keys":["` + leaked + `"]}`,
		},
		"secret as a recipient": {
			http.MethodPost, "/v1/allocations", "Bearer " + token,
			`{"namespace":"default","pod":"x","podUid":"1","keys":1,"recipient":{"kem":32,"key":"` + leaked + `"}}`,
		},
	} {
		for i := range r.Count() {
			status, answer := r.call(c.method, r.API(i)+c.path, c.authorization, c.body)
			require.GreaterOrEqual(t, status, 300, "%s: %s", name, answer)
			r.searchTextLater(fmt.Sprintf("answer of %s to %s", nodeName(i), name), answer)
		}
	}
}

// call returns the status, and the headers and body of the answer as text.
func (r *secretSearch) call(method, url, authorization, body string) (int, string) {
	r.t.Helper()
	request, err := http.NewRequestWithContext(r.t.Context(), method, url, strings.NewReader(body))
	require.NoError(r.t, err)
	request.Header.Set("Authorization", authorization)
	request.Header.Set("Content-Type", asJSON)
	response, err := unverified.RoundTrip(request)
	require.NoError(r.t, err)
	defer response.Body.Close()
	if response.StatusCode == http.StatusTemporaryRedirect { // Location repeats the requested URL
		require.Equal(r.t, request.URL.RequestURI(),
			strings.TrimPrefix(response.Header.Get("Location"), r.API(r.leaderIndex())))
		response.Header.Del("Location")
	}
	answer, err := io.ReadAll(response.Body)
	require.NoError(r.t, err)
	return response.StatusCode, fmt.Sprint(response.Header, "\n", string(answer))
}

// killLeaders stops one leader after the other with signals that kill, or print all stacks.
func (r *secretSearch) killLeaders() {
	t := r.t
	t.Helper()
	r.recordProcesses()
	for _, sig := range []syscall.Signal{syscall.SIGKILL, syscall.SIGQUIT, syscall.SIGABRT} {
		victim := r.leaderIndex()
		r.stopNode(t, victim, sig)
		require.False(t, r.DumpedCore(victim), "%s", sig)
		if sig != syscall.SIGKILL {
			require.Contains(t, readText(t, r.LogFile(victim)), "goroutine 1 ", "%s: no stacks", sig)
		}
		require.NoError(t, r.Restart(t.Context()))
		require.NoError(t, r.AwaitReady(t.Context()))
	}
	r.allocate("searched-0")
	r.requireSameKubeconfig()
}

func (r *secretSearch) leaderIndex() int {
	r.t.Helper()
	leader, err := r.AwaitLeader(r.t.Context())
	require.NoError(r.t, err)
	return leader
}
