//go:build integration

package scenarios

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// This file has the machines on which tests follow docs/operate/machines.md.

var (
	oldMachines = []string{"n1", "n2", "n3"}
	newMachines = []string{"m1", "m2", "m3"}
	allMachines = slices.Concat(oldMachines, newMachines)
)

// The ports in the manual.
const (
	apiPort    = ":8200"
	raftPort   = ":8300"
	signerPort = ":9000"
)

// machines are three old and three new machines, each with a loopback address and certificates of
// its own. They share one chain, funding account and key-encryption key.
type machines struct {
	t     *testing.T
	nodes *launcher
	book  *runbook
	chain duties.Chain
	// local replaces the manual's hosts and ports by those of the test.
	local *strings.Replacer
	// key is the public key of the pod "validator", which uses the remote signer.
	key string
}

// startOldMachines returns a cluster on the old machines that has a seed and one validator.
func startOldMachines(t *testing.T) *machines {
	t.Helper()
	m := &machines{t: t, nodes: newLauncher(t, len(allMachines)), book: readRunbook(t)}
	m.chain = m.nodes.Beacon()
	m.chain.SecondsPerSlot = 1
	m.local = reserveMachines(t)
	m.mustRun(nil, "keysteward tls init --out certificates --nodes n1=n1.example,n2=n2.example,n3=n3.example")
	m.bootstrap(oldMachines)
	m.mustRun(oldMachines, "keysteward init --yes --mnemonic-out mnemonic.txt")
	m.mustRun(oldMachines, "keysteward allocate --remote-signer --pod validator --pod-uid "+podUID+
		" --keys 1 --out config --layout teku")
	m.mustRun(oldMachines, "keysteward tokens create validator --pod validator --pool default --max-keys 1 --out token")
	m.key = strings.TrimSpace(m.mustRun(oldMachines, "keysteward keys list -o name"))
	return m
}

func reserveMachines(t *testing.T) *strings.Replacer {
	t.Helper()
	var hosts, pairs []string
	for i, name := range allMachines {
		host := "127.0.0." + strconv.Itoa(11+i)
		hosts = append(hosts, host)
		pairs = append(pairs, name+".example", host)
	}
	for _, port := range []string{apiPort, raftPort, signerPort} {
		reserved := porttest.ReserveOn(t, hosts...)[0].Port()
		pairs = append(pairs, port, ":"+strconv.Itoa(int(reserved)))
	}
	return strings.NewReplacer(pairs...)
}

func (m *machines) address(name, port string) string {
	return m.local.Replace(name + ".example" + port)
}

// urls returns the URLs of a port of these machines as the manual writes them.
func urls(names []string, port string) string {
	list := make([]string, len(names))
	for i, name := range names {
		list[i] = "https://" + name + ".example" + port
	}
	return strings.Join(list, ",")
}

// shell returns a command of the manual that an admin sends to these machines.
func (m *machines) shell(ctx context.Context, at []string, command string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", "exec "+m.local.Replace(command))
	cmd.Dir = m.nodes.Path()
	cmd.Env = []string{"HOME=" + cmd.Dir, "PATH=" + filepath.Dir(m.nodes.Binary())}
	if len(at) > 0 {
		cmd.Env = append(cmd.Env,
			"KEYSTEWARD_SERVER="+m.local.Replace(urls(at, apiPort)),
			"KEYSTEWARD_CA_FILE=certificates/ca/api.crt",
			"KEYSTEWARD_TOKEN_FILE="+m.nodes.AdminToken(),
			"KEYSTEWARD_TIMEOUT=2m")
	}
	return cmd
}

func (m *machines) run(at []string, command string) (string, error) {
	m.t.Helper()
	require.NotContains(m.t, m.local.Replace(command), ".example", "the test must stay on loopback")
	// The search for deposits after a restore takes minutes on a busy machine.
	ctx, cancel := context.WithTimeout(m.t.Context(), 5*patience)
	defer cancel()
	out, err := m.shell(ctx, at, command).CombinedOutput()
	return string(out), err
}

func (m *machines) mustRun(at []string, command string) string {
	m.t.Helper()
	out, err := m.run(at, command)
	require.NoError(m.t, err, "%s\n%s", command, out)
	return out
}

// await repeats a command until its output has a text that many times.
func (m *machines) await(at []string, command, text string, times int) {
	m.t.Helper()
	var out string
	require.Eventually(m.t, func() bool {
		out, _ = m.run(at, command)
		return strings.Count(out, text) == times
	}, 2*patience, 4*pollTime, "%s does not print %q %d times:\n%s", command, text, times, latest(&out))
}

// start starts the node of a machine with these --peers, which are in the manual's form.
func (m *machines) start(name, peers string, flags ...string) {
	m.t.Helper()
	file := func(base string) string { return m.nodes.Path("certificates", "nodes", name, base) }
	m.nodes.Founders = []string{m.local.Replace(peers)}
	m.nodes.Flags = func(int) []string {
		return append([]string{
			"--name", name,
			"--api-addr", m.address(name, apiPort), "--advertise-api", "https://" + m.address(name, apiPort),
			"--raft-addr", m.address(name, raftPort), "--advertise-raft", m.address(name, raftPort),
			"--signer-addr", m.address(name, signerPort),
			"--tls-cert", file("api.crt"), "--tls-key", file("api.key"), "--tls-client-ca", file("api-ca.crt"),
			"--raft-tls-cert", file("raft.crt"), "--raft-tls-key", file("raft.key"),
			"--raft-tls-ca", file("raft-ca.crt"),
			"--seconds-per-slot", strconv.FormatInt(m.chain.SecondsPerSlot, 10),
			"--witness", "operator",
			// A busy machine must not cause an election. One that a step causes costs a block.
			"--heartbeat-timeout", "2s",
		}, flags...)
	}
	m.nodes.startNode(m.t, slices.Index(allMachines, name))
}

func (m *machines) stop(name string, signal syscall.Signal) {
	m.t.Helper()
	m.nodes.stopNode(m.t, slices.Index(allMachines, name), signal)
}

func peersOf(names []string) string {
	list := make([]string, len(names))
	for i, name := range names {
		list[i] = name + "=" + name + ".example" + raftPort
	}
	return strings.Join(list, ",")
}

// bootstrap starts these machines as one cluster, and waits until it is ready.
func (m *machines) bootstrap(names []string) {
	m.t.Helper()
	for _, name := range names {
		m.start(name, peersOf(names))
	}
	m.awaitReady(names)
}

func (m *machines) awaitReady(names []string) {
	m.t.Helper()
	for _, name := range names {
		require.EventuallyWithT(m.t, func(c *assert.CollectT) {
			status, answer := ask(m.t, http.MethodGet, "https://"+m.address(name, apiPort)+"/readyz", "", asJSON, nil)
			require.Equal(c, http.StatusOK, status, "%s: %s", name, answer)
		}, 2*patience, pollTime)
	}
}

// signerProxy is a running keysteward signer-proxy of the pod "validator".
type signerProxy struct {
	*duties.Client

	stop func()
}

// startProxy runs a command that begins with "keysteward signer-proxy --signer", and returns once
// the proxy listens.
func (m *machines) startProxy(command string) *signerProxy {
	m.t.Helper()
	listen := porttest.Reserve(m.t).String()
	command = strings.TrimSuffix(command, "…")
	cmd := m.shell(m.t.Context(), nil,
		command+" --ca-file certificates/ca/api.crt --token-file token --pod-uid "+podUID)
	cmd.Env = append(cmd.Env, "KEYSTEWARD_LISTEN="+listen)
	log := new(logtest.Log)
	cmd.Stderr = log
	require.NoError(m.t, cmd.Start())
	p := &signerProxy{Client: duties.New([]string{"http://" + listen}, "", "", nil)}
	p.stop = sync.OnceFunc(func() {
		p.Close()
		_ = cmd.Process.Signal(os.Kill)
		_ = cmd.Wait()
	})
	m.t.Cleanup(func() {
		p.stop()
		if m.t.Failed() {
			m.t.Logf("%s:\n%s", command, log)
		}
	})
	require.Eventually(m.t, func() bool {
		status, _ := ask(m.t, http.MethodGet, "http://"+listen+"/upcheck", "", asJSON, nil)
		return status != 0
	}, patience, pollTime, "the proxy does not listen")
	return p
}

func proxyOf(names []string) string {
	return "keysteward signer-proxy --signer " + urls(names, signerPort)
}
