//go:build integration

package scenarios

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/local/devchain"
)

// lazyString is formatted when a wait fails, not when it starts.
type lazyString func() string

// String implements fmt.Stringer.
func (t lazyString) String() string { return t() }

// latest returns the text's value at the time of formatting.
func latest[T ~string | ~[]byte](text *T) lazyString { return func() string { return string(*text) } }

// podUID is the UID of all pods that request keys.
const podUID = "11111111-2222-4333-8444-555555555555"

// requestKeys sends an allocation request to the nodes one after the other until the leader
// answers.
func (l *launcher) requestKeys(t *testing.T, pod string, keys int) (status int, answer []byte) {
	t.Helper()
	body := wire.AllocationRequest{Namespace: "default", Pod: pod, PodUID: podUID, Keys: int64(keys)}
	require.Eventually(t, func() bool {
		for _, url := range l.APIs() {
			status, answer = ask(t, http.MethodPost, url+"/v1/allocations", l.OperatorToken(), asJSON, body)
			if status == http.StatusOK || status == http.StatusAccepted || status/100 == 4 {
				return true
			}
		}
		return false
	}, patience, 20*time.Millisecond, "no node answers: %s", latest(&answer))
	return status, answer
}

func TestRequestsWaitForAnUnreachableChain(t *testing.T) {
	t.Parallel()
	l := newLauncher(t, 3)
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))
	require.NoError(t, l.StopChain())

	var pending wire.PendingAllocation
	require.Eventually(t, func() bool {
		status, answer := l.requestKeys(t, "patient", 2)
		require.Equal(t, http.StatusAccepted, status, "%s", answer)
		require.NoError(t, json.Unmarshal(answer, &pending))
		return pending.Reason.Code == "chain-unreachable"
	}, patience, 50*time.Millisecond, "unexpected reason: %+v", &pending)
	require.Contains(t, pending.Reason.Detail, l.ChainAddress(), "the reason names the execution client")
	require.Contains(t, pending.Reason.Detail, " ", "in words")
	requireWaitReasonIsReported(t, l)

	// Deposits continue automatically.
	require.NoError(t, l.StartChain(t.Context()))
	require.Eventually(t, func() bool {
		status, _ := l.requestKeys(t, "patient", 2)
		return status == http.StatusOK
	}, 2*patience, 100*time.Millisecond)
	deposits := depositEvents(t, l.Chain())
	require.Len(t, deposits, 2, "repeated requests cause no more deposits")
	for key, times := range deposits {
		require.Equal(t, 1, times, key)
	}
}

// requireWaitReasonIsReported requires that metrics and keysteward deposits report why deposits
// wait.
func requireWaitReasonIsReported(t *testing.T, l *launcher) {
	t.Helper()
	require.Eventually(t, func() bool {
		for _, url := range l.APIs() {
			_, metrics := ask(t, http.MethodGet, url+"/metrics", "", "text/plain", nil)
			for line := range strings.Lines(string(metrics)) {
				isWaiting := strings.HasPrefix(line, "keysteward_deposits_waiting{")
				if isWaiting && strings.Contains(line, "chain-unreachable") {
					return strings.HasSuffix(strings.TrimSpace(line), " 1")
				}
			}
		}
		return false
	}, patience, 50*time.Millisecond, "no metric reports that deposits wait for the chain")
	out := new(bytes.Buffer)
	args := l.ClientArgs(l.ViewerToken(), "deposits", "list")
	require.NoError(t, l.Execute(t.Context(), args, out, out), "%s", out)
	require.Contains(t, out.String(), "chain-unreachable")
}

func TestNodeWithoutTheRightKeyRunsSealed(t *testing.T) {
	t.Parallel()
	l := newLauncher(t, 3)
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))
	wrong := l.Path("wrong-kek")
	writeNewKey(t, wrong)

	for i, c := range []struct{ name, file string }{{"wrong", wrong}, {"missing", l.Path("no-such-file")}} {
		l.stopNode(t, 2, syscall.SIGKILL)
		l.KEK = c.file
		l.startNode(t, 2)

		requireSealed(t, l, c.name)
		var answer []byte
		require.Eventually(t, func() bool {
			var status int
			status, answer = l.requestKeys(t, fmt.Sprintf("pod-%d", i), 1)
			return status == http.StatusOK
		}, patience, 100*time.Millisecond, "the other nodes still allocate: %s", latest(&answer))
		require.True(t, l.running(2), "it votes and replicates")
	}
}

// requireSealed waits until n3 has caught up and reports in its readiness and log that it is
// sealed.
func requireSealed(t *testing.T, l *launcher, name string) {
	t.Helper()
	var r wire.Readiness
	require.Eventually(t, func() bool {
		status, answer := ask(t, http.MethodGet, l.API(2)+"/readyz", "", asJSON, nil)
		if status != http.StatusServiceUnavailable || json.Unmarshal(answer, &r) != nil {
			return false
		}
		return sealedOnly(r, "")
	}, patience, 50*time.Millisecond, "%s key: %+v", name, &r)
	for _, check := range r.Checks {
		if !check.Ok {
			require.NotEmpty(t, check.Detail, "a reason")
		}
	}
	require.Eventually(t, func() bool {
		_, run, _ := cutLast(readText(t, l.LogFile(2)), "server started")
		return strings.Contains(strings.ToLower(run), "sealed")
	}, patience, 20*time.Millisecond, "the log does not report that the node is sealed")
}

// cutLast is strings.Cut at the last occurrence.
func cutLast(text, separator string) (before, after string, found bool) {
	i := strings.LastIndex(text, separator)
	if i < 0 {
		return text, "", false
	}
	return text[:i], text[i+len(separator):], true
}

// serverFlags returns valid flags for a node with a new folder.
func serverFlags(t *testing.T) (*launcher, []string) {
	t.Helper()
	l := openLauncher(t, 1)
	l.UseChain(local.ClusterChain{
		RPC: "http://" + l.ChainAddress(), ChainID: devchain.DefaultChainID,
		DepositContract: "0x00000000219ab540356cBB839Cbe05303d7705Fa", ForkVersion: "0x10000038",
	})
	return l, l.ServerArgs(0)
}

// withFlag returns the command line with this value of a flag.
func withFlag(args []string, flag, value string) []string {
	changed := append([]string(nil), args...)
	for i := range changed {
		if changed[i] == flag {
			changed[i+1] = value
			return changed
		}
	}
	return append(changed, flag+"="+value)
}

func TestInvalidServerFlagsAreRejected(t *testing.T) {
	t.Parallel()
	taken := portInUse(t)
	for name, c := range map[string]struct {
		flag, value string
		wantOutput  string
	}{
		"no data folder":             {"--data-dir", "", "--data-dir"},
		"no number":                  {"--chain-id", "one", "--chain-id"},
		"unknown network":            {"--network", "moon", "network"},
		"nonsense for peers":         {"--peers", "n1", "n1"},
		"peers without this one":     {"--peers", "x=127.0.0.1:1", "n1"},
		"nonsense for seal":          {"--seal", "nonsense", "--seal"},
		"contract that is none":      {"--deposit-contract", "0x12", "0x12"},
		"fork version that is none":  {"--fork-version", "0x12", "fork"},
		"withdrawal address is none": {"--withdrawal-address", "somewhere", "withdrawal"},
		"amount too small":           {"--amount-gwei", "1", "amount"},
		"no token file":              {"--token-hashes", "/no/such/file", "/no/such/file"},
		"no keystore":                {"--funding-keystore", "/no/such/file", "/no/such/file"},
		"no password":                {"--funding-password-file", "/no/such/file", "/no/such/file"},
		"API without TLS":            {"--api-addr", "0.0.0.0:0", "--tls-cert"},
		"log format":                 {"--log-format", "verse", "--log-format"},
		"log level":                  {"--log-level", "whisper", "--log-level"},
		"witness":                    {"--witness", "nobody", "nobody"},
		"lease beyond heartbeat":     {"--lease-timeout", "1h", "lease"},
		"unknown flag":               {"--frobnicate", "1", "--frobnicate"},
		"API port taken":             {"--api-addr", taken, taken},
		"Raft port taken":            {"--raft-addr", taken, taken},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, args := serverFlags(t)
			out := new(bytes.Buffer)
			err := s.Execute(t.Context(), withFlag(args, c.flag, c.value), out, out)
			require.Error(t, err, "%s", out)
			require.ErrorContains(t, err, "exit code")
			require.NotContains(t, out.String(), "panic")
			require.Contains(t, out.String(), c.wantOutput)
			require.NoDirExists(t, s.Path("n1", "data"), "nothing was written")
		})
	}
}

func portInUse(t *testing.T) string {
	t.Helper()
	server := &http.Server{ReadHeaderTimeout: time.Second}
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address(0))
	require.NoError(t, err)
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return l.Addr().String()
}

func TestServerRejectsAForeignFolder(t *testing.T) {
	t.Parallel()
	for name, file := range map[string]string{"unrelated files": "thesis.txt", "another node's": "node-id"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, args := serverFlags(t)
			data := s.Path("n1", "data")
			require.NoError(t, os.MkdirAll(data, 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(data, file), []byte("n9-00000000\n"), 0o600))
			before := fingerprint(t, data)
			out := new(bytes.Buffer)
			require.Error(t, s.Execute(t.Context(), args, out, out))
			require.Contains(t, out.String(), data)
			require.Equal(t, before, fingerprint(t, data))
		})
	}
}

func TestLauncherRejectsAPortInUse(t *testing.T) {
	t.Parallel()
	_, port, _ := strings.Cut(portInUse(t), ":")
	for _, flag := range []string{"api-port", "raft-port", "chain-port"} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			l := launch(t, dir, "--nodes", "1", "--"+flag, port)
			require.Equal(t, 1, l.waitExit())
			require.Contains(t, l.out.String(), "--"+flag)
			require.Contains(t, l.out.String(), port)
			require.NoFileExists(t, filepath.Join(dir, "launcher.json"))
		})
	}
}
