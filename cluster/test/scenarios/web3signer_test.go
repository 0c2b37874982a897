//go:build integration

package scenarios

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

const (
	web3signerPage = "docs/start/web3signer.md"
	poolsPage      = "docs/validators/shared-pools.md"
)

// TestMigrationFromWeb3Signer runs every command of the page on three servers with TLS. It moves
// the validators with key files first, then those in a real Vault, and then all of them back.
// Web3Signer, the beacon node and the validator client are simulated.
func TestMigrationFromWeb3Signer(t *testing.T) {
	t.Parallel()
	m := startMove(t)
	m.prepare()

	m.rehearse()
	m.old.stop(m.old.inFiles)
	m.must(m.command("web3signer --config-file web3signer.yaml eth2 export"))
	m.importByMistake()
	m.requireImported(m.must(m.command("keysteward keys import")), m.old.inFiles)
	m.confirm(m.old.inFiles)

	m.old.writeVaultFiles()
	m.old.stop(m.old.inVault)
	m.must(m.command("web3signer --config-file web3signer.yaml eth2 export"))
	m.requireFailedReadFails()
	m.requireImported(m.must(m.command("for path in")), m.old.inVault)
	m.confirm(m.old.inVault)

	m.moveBack()
	m.requireNoPlainKey(m.old.inVault)
	require.Empty(t, m.notRun, "the page has commands that this test does not run")
}

// move is the reader's folder, and all that she works with.
type move struct {
	*machines

	old    *web3signer
	vault  *vault
	client *keymanager
	proxy  *duties.Client
	// commands are those of the page.
	commands, notRun []string
	// signed has the epoch of the last attestation that the cluster signed for each key.
	signed map[string]int64
}

func startMove(t *testing.T) *move {
	t.Helper()
	m := &move{
		machines: &machines{t: t, nodes: newLauncher(t, len(oldMachines)), local: reserveMachines(t)},
		vault:    startVault(t),
		client:   startKeymanager(t),
		commands: commandsOf(t, web3signerPage),
		signed:   map[string]int64{},
	}
	m.notRun = slices.Clone(m.commands)
	m.chain = m.nodes.Beacon()
	m.chain.SecondsPerSlot = 1
	m.old = startWeb3Signer(m.machines, m.vault)
	m.mustRun(nil, "keysteward tls init --out certificates --nodes n1=n1.example,n2=n2.example,n3=n3.example")
	for _, name := range oldMachines {
		m.start(name, peersOf(oldMachines), "--beacon-api", m.old.beacon.URL, "--deposits", "off")
	}
	m.awaitReady(oldMachines)
	m.must("keysteward init --yes --mnemonic-out mnemonic.txt; cp certificates/ca/api.crt .")
	return m
}

// commandsOf returns the indented blocks of a page, with one string for each command.
func commandsOf(t *testing.T, page string) []string {
	t.Helper()
	text := fencedCode.ReplaceAllString(readPage(t, page), "")
	command := regexp.MustCompile(`(?m)^ {4,}(?:for (?:.+\n)+|(?:.+\\\n)*.+)`)
	commands := command.FindAllString(text, -1)
	for i := range commands {
		commands[i] = strings.TrimSpace(commands[i])
	}
	return commands
}

func commandThatBegins(t *testing.T, commands []string, begins string) string {
	t.Helper()
	i := slices.IndexFunc(commands, func(command string) bool { return strings.HasPrefix(command, begins) })
	require.NotEqual(t, -1, i, "the page has no command %q", begins)
	return commands[i]
}

// command returns a command of the page, and counts it as run.
func (m *move) command(begins string) string {
	m.t.Helper()
	found := commandThatBegins(m.t, m.commands, begins)
	m.notRun = slices.DeleteFunc(m.notRun, func(command string) bool { return command == found })
	return found
}

// try runs a script in the reader's shell.
func (m *move) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), 5*patience)
	defer cancel()
	admin := m.shell(ctx, oldMachines, "")
	cmd := exec.CommandContext(ctx, "bash", "-c", web3signerCommand+script)
	cmd.Dir = admin.Dir
	cmd.WaitDelay = patience
	path := strings.Join([]string{filepath.Dir(m.nodes.Binary()), m.vault.bin, os.Getenv("PATH")}, ":")
	cmd.Env = slices.Concat(admin.Env, m.vault.variables(), []string{"PATH=" + path, "TMPDIR=" + admin.Dir})
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (m *move) must(script string) string {
	m.t.Helper()
	out, err := m.try(script)
	require.NoError(m.t, err, "%s\n%s", script, out)
	return out
}

func (m *move) write(name, text string) {
	m.t.Helper()
	require.NoError(m.t, os.WriteFile(m.nodes.Path(name), []byte(text), 0o600))
}

func (m *move) prepare() {
	pool := fencedCode.FindStringSubmatch(readPage(m.t, web3signerPage))[2]
	m.write("pool.yaml", strings.ReplaceAll(pool, "0x…", local.WithdrawalAddress))
	m.must(m.command("keysteward apply"))
	m.must(m.command("keysteward tokens create"))
	m.write("api-token.txt", keymanagerToken)
	m.proxy = m.runProxy(m.command("keysteward signer-proxy"), m.client)
}

// runProxy starts a proxy's command of the manual. Only its addresses differ.
func (m *machines) runProxy(command string, client *keymanager) *duties.Client {
	m.t.Helper()
	listen := porttest.Reserve(m.t).String()
	command = strings.NewReplacer("127.0.0.1:9010", listen, "http://127.0.0.1:5062", client.URL).Replace(command)
	require.NotContains(m.t, m.local.Replace(command), ".example", "the test must stay on loopback")
	cmd := m.shell(m.t.Context(), nil, command)
	cmd.Env = append(cmd.Env, "KEYSTEWARD_LISTEN="+listen)
	log := new(logtest.Log)
	cmd.Stderr = log
	require.NoError(m.t, cmd.Start())
	proxy := duties.New([]string{"http://" + listen}, "", "", nil)
	m.t.Cleanup(func() {
		proxy.Close()
		_ = cmd.Process.Signal(syscall.SIGKILL)
		_ = cmd.Wait()
		if m.t.Failed() {
			m.t.Logf("%s:\n%s", command, log)
		}
	})
	return proxy
}

// rehearse follows step 1, while the keys in Vault are not in the folder.
func (m *move) rehearse() {
	m.old.stop(nil)
	m.must(m.command("web3signer --config-file web3signer.yaml eth2 export"))
	report := m.must(m.command("keysteward keys import") + " --dry-run")
	for _, key := range m.old.inVault {
		require.Contains(m.t, report, key, "the report does not name a validator that stays behind")
	}
	require.NotContains(m.t, m.must("keysteward keys list -o name"), "0x")
}

// importByMistake imports the folder with a key that Web3Signer does not load, and takes that key
// out again.
func (m *move) importByMistake() {
	key := m.old.newKey()
	m.write("keys/off.yaml.bak", rawFile(m.old.hexSecret(key)))
	require.Contains(m.t, m.must(m.command("keysteward keys import")), "disabled")
	retire := inText(m.t, web3signerPage, "keysteward keys retire PUBLICKEY --force --reason mistake")
	m.must(strings.Replace(retire, "PUBLICKEY", key, 1))
	require.NoError(m.t, os.Remove(m.nodes.Path("keys", "off.yaml.bak")))
	delete(m.old.secrets, key)
}

// inText returns a command that a sentence of the page must contain.
func inText(t *testing.T, page, command string) string {
	t.Helper()
	require.Contains(t, readPage(t, page), "`"+command+"`")
	return command
}

func (m *move) requireImported(report string, keys []string) {
	require.NotContains(m.t, report, "disabled")
	require.Contains(m.t, report, fmt.Sprintf("slashing protection of %d keys imported", len(keys)))
	require.ElementsMatch(m.t, keys, strings.Fields(m.must("keysteward keys list --state resting -o name")))
}

// requireFailedReadFails rehearses the recipe with a file whose secret Vault does not have.
func (m *move) requireFailedReadFails() {
	m.write("keys/lost.yaml", vaultFile("lost"))
	out, err := m.try(m.command("for path in") + " --dry-run")
	require.Error(m.t, err, out)
	require.Contains(m.t, out, "refused")
	require.NoError(m.t, os.Remove(m.nodes.Path("keys", "lost.yaml")))
}

// confirm follows step 5, and waits until the keys attest.
func (m *move) confirm(keys []string) {
	require.NoError(m.t, os.RemoveAll(m.nodes.Path("keys")))
	confirmed := m.epoch()
	m.must(m.command("keysteward keys confirm-stopped"))
	for _, key := range keys {
		m.awaitAttestation(key)
		require.GreaterOrEqual(m.t, m.signed[key], confirmed+3, "the quarantine was shorter than the page says")
	}
}

func (m *machines) epoch() int64 { return m.chain.Slot(time.Now()) / m.chain.SlotsPerEpoch }

// awaitAttestation waits until the proxy has given the client a key and the pool's fee recipient,
// and the cluster signs with that key.
func (m *move) awaitAttestation(key string) {
	require.EventuallyWithT(m.t, func(c *assert.CollectT) {
		recipient := strings.ToLower(m.client.feeRecipient(key))
		require.Equal(c, strings.ToLower(local.WithdrawalAddress), recipient, "the client lacks %s", key)
		slot := m.chain.Slot(time.Now())
		_, err := m.proxy.Sign(m.t.Context(), key, m.chain.Attestation(slot, 0))
		require.NoError(c, err)
		m.signed[key] = slot / m.chain.SlotsPerEpoch
	}, 3*patience, 4*pollTime)
}

// moveBack requires that Web3Signer gets the keys with all that the cluster has signed, and that
// the cluster signs no more.
func (m *move) moveBack() {
	t := m.t
	all := slices.Concat(m.old.inFiles, m.old.inVault)
	m.awaitAttestation(all[0])
	m.must(inText(t, web3signerPage, "keysteward keys list --pool main --state shared -o name") + " > leaving.txt")
	m.must(m.command("keysteward keys export") + " --yes") // It asks only on a terminal.
	m.must(m.command("web3signer --config-file web3signer.yaml eth2 import"))
	m.must("mkdir loaded\n" + m.command("for file in"))

	require.ElementsMatch(t, all, m.loadAsWeb3Signer("loaded"))
	var database slashingDatabase
	require.NoError(t, json.Unmarshal([]byte(readText(t, m.nodes.Path(databaseFile))), &database))
	require.Equal(t, m.chain.GenesisValidatorsRoot, database.Metadata.Root)
	require.Len(t, database.Data, len(all))
	for _, row := range database.Data {
		require.NotEmpty(t, row.Attestations)
		require.GreaterOrEqual(t, row.Attestations[0].Target, m.signed[row.Pubkey])
	}

	require.Eventually(t, func() bool { return m.epoch() > m.signed[all[0]] }, patience, pollTime)
	_, err := m.proxy.Sign(t.Context(), all[0], m.chain.Attestation(m.chain.Slot(time.Now()), 0))
	require.Error(t, err, "an exported key has signed")
}

// loadAsWeb3Signer decrypts the keystore of every configuration in a folder, as --key-store-path
// does.
func (m *move) loadAsWeb3Signer(folder string) (keys []string) {
	files, err := filepath.Glob(m.nodes.Path(folder, "*.yaml"))
	require.NoError(m.t, err)
	for _, file := range files {
		var config map[string]string
		require.NoError(m.t, yaml.Unmarshal([]byte(readText(m.t, file)), &config), file)
		require.Equal(m.t, "file-keystore", config["type"])
		store, err := keystore.Parse([]byte(readText(m.t, config["keystoreFile"])))
		require.NoError(m.t, err, file)
		password, err := keystore.ReadPassword(config["keystorePasswordFile"])
		require.NoError(m.t, err)
		secret, err := keystore.Decrypt(store, password)
		require.NoError(m.t, err)
		keys = append(keys, secret.PublicKey().String())
	}
	return keys
}

// requireNoPlainKey searches the reader's folder, which is also her home and her temporary folder,
// and has the nodes' data and logs.
func (m *move) requireNoPlainKey(keys []string) {
	for _, name := range oldMachines {
		m.stop(name, syscall.SIGTERM)
	}
	require.NoError(m.t, m.nodes.StopChain())
	require.NoError(m.t, filepath.WalkDir(m.nodes.Path(), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content := readText(m.t, path)
		for _, key := range keys {
			found := strings.Contains(content, m.old.hexSecret(key)) ||
				strings.Contains(content, string(m.old.secrets[key].Bytes()))
			require.False(m.t, found, "%s has a plain key", path)
		}
		return nil
	}))
}

// TestValidatorsOutsideKubernetesReachTheSigner tries the two ways of the manual on servers with
// TLS: a client's own certificate, and the proxy of a shared pool.
func TestValidatorsOutsideKubernetesReachTheSigner(t *testing.T) {
	t.Parallel()
	m := startOldMachines(t)
	m.requireCertificateSigns()

	pool := "{apiVersion: keysteward.io/v1, kind: KeyPool, metadata: {name: lido}, spec: {namespaces: [validators], " +
		"payer: external, shared: {copies: 1}, withdrawalAddress: '0x…', feeRecipient: '0x…'}}"
	for name, text := range map[string]string{
		"pool.yaml":     strings.ReplaceAll(pool, "0x…", local.WithdrawalAddress),
		"api-token.txt": keymanagerToken,
		"api.crt":       readText(t, m.nodes.Path("certificates", "ca", "api.crt")),
	} {
		require.NoError(t, os.WriteFile(m.nodes.Path(name), []byte(text), 0o600))
	}
	require.NoError(t, os.Remove(m.nodes.Path("token")))
	m.mustRun(oldMachines, "keysteward apply -f pool.yaml")
	commands := commandsOf(t, poolsPage)
	m.mustRun(oldMachines, commandThatBegins(t, commands, "keysteward tokens create"))
	proxy := commandThatBegins(t, commands, "keysteward signer-proxy")
	proxy = regexp.MustCompile(`node-(\d)`).ReplaceAllString(proxy, "n$1.example")
	m.runProxy(proxy, startKeymanager(t))
	m.await(oldMachines, "keysteward pools get lido", "validators/validator-1", 1)
}

func (m *machines) requireCertificateSigns() {
	t := m.t
	create := inText(t, "docs/validators/validators.md", "keysteward tls client UID --role operator --out certificates")
	m.mustRun(nil, strings.Replace(create, "UID", podUID, 1))
	file := m.nodes.Path("certificates", "clients", podUID)
	certificate, err := tls.LoadX509KeyPair(file+".crt", file+".key")
	require.NoError(t, err)
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM([]byte(readText(t, m.nodes.Path("certificates", "ca", "api.crt")))))
	url := "https://" + m.address("n2", signerPort) + "/api/v1/eth2/sign/" + m.key

	// Teku speaks only TLS 1.2.
	config := &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{certificate}, MaxVersion: tls.VersionTLS12}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: config}, Timeout: patience}
	defer client.CloseIdleConnections()
	var block, signature []byte
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		block = m.chain.Block(m.chain.Slot(time.Now()), 0)
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, bytes.NewReader(block))
		require.NoError(c, err)
		request.Header.Set("Content-Type", asJSON)
		response, err := client.Do(request)
		require.NoError(c, err)
		defer response.Body.Close()
		signature, err = io.ReadAll(response.Body)
		require.NoError(c, err)
		require.Equal(c, http.StatusOK, response.StatusCode, "%s", signature)
	}, 2*patience, 4*pollTime)
	requireSignature(t, m.key, block, string(signature))

	status, _ := ask(t, http.MethodPost, url, "", asJSON, json.RawMessage(block))
	require.Equal(t, http.StatusUnauthorized, status, "a client without a certificate")
}
