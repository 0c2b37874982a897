//go:build integration

package scenarios

import (
	"crypto/rand"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

const ownMachinesPage = "docs/start/own-machines.md"

// TestManualForOwnMachinesWorks runs every command of the page, with its files. The beacon node and
// the validator clients are simulated, and the test starts the services in place of systemd.
func TestManualForOwnMachinesWorks(t *testing.T) {
	t.Parallel()
	s := newSite(t)

	s.do("keysteward tls init")
	s.do("(umask")
	s.startNode("n1", "")
	s.exports = s.command("export KEYSTEWARD_SERVER") + "\n" + s.command("export KEYSTEWARD_CLIENT") + "\n"
	s.write("pool.yaml", strings.ReplaceAll(s.file("apiVersion"), "0x…", local.WithdrawalAddress))
	s.do("keysteward apply")

	s.bringKeystores()
	require.Contains(t, s.do("keysteward keys import"), "slashing protection of 4 keys imported")
	s.do("keysteward keys confirm-stopped")
	first := s.installProxy("client-1")
	spare := s.installProxy("client-2")
	first.start("")
	spare.start("")
	first.awaitSignatures()
	spare.awaitSignatures()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		status, _ := s.shell(s.command("keysteward status")).CombinedOutput()
		require.Contains(c, string(status), "4 shared by 2 pods")
	}, patience, 4*pollTime)
	first.stop()
	spare.awaitSignatures()

	s.tryBackup()

	require.Contains(t, s.do("keysteward tls init --out certificates --nodes n2"), "used the CAs")
	s.startNode("n2", s.file("KEYSTEWARD_PEERS"))
	s.startNode("n3", s.file("KEYSTEWARD_PEERS"))
	s.do("keysteward cluster join n2")
	s.do("keysteward cluster join n3")
	first.start(s.file("KEYSTEWARD_SIGNER=https://n1.example:8400,"))
	s.stopNode["n1"]()
	first.awaitSignatures()

	require.Empty(t, s.notRun, "the page has commands that this test does not run")
}

// site has the machines of the page. They share the reader's folder, in which each has a folder for
// its /etc/keysteward.
type site struct {
	*move

	// files are the page's fenced blocks.
	files []string
	// exports are the commands that have set the reader's variables.
	exports  string
	stopNode map[string]func()
}

func newSite(t *testing.T) *site {
	t.Helper()
	page := readPage(t, ownMachinesPage)
	require.LessOrEqual(t, len(strings.Fields(page)), 900)
	m := &machines{t: t, nodes: newLauncher(t, 1)}
	m.chain = m.nodes.Beacon()
	m.chain.SecondsPerSlot = 1
	s := &site{move: &move{machines: m, commands: commandsOf(t, ownMachinesPage)}, stopNode: map[string]func(){}}
	s.notRun = slices.Clone(s.commands)
	for _, block := range fencedCode.FindAllStringSubmatch(page, -1) {
		s.files = append(s.files, block[2])
	}

	s.old = &web3signer{m: m, secrets: map[string]*validator.SecretKey{}, stoppedIn: map[string]int64{}}
	for range m.chain.SlotsPerEpoch {
		s.old.inFiles = append(s.old.inFiles, s.old.newKey())
	}
	s.old.startChain()

	hosts := []string{"127.0.0.11", "127.0.0.12", "127.0.0.13"}
	pairs := []string{
		"n1.example", hosts[0], "n2.example", hosts[1], "n3.example", hosts[2],
		"=hoodi", "=custom", "http://127.0.0.1:5052", s.old.beacon.URL,
		"127.0.0.1:8301", porttest.Reserve(t).String(),
		// The test runs as one user.
		"sudo ", "", "-o keysteward-proxy ", "", "-o keysteward ", "",
	}
	for _, port := range []string{":8200", ":8201", ":8300", ":8400"} {
		pairs = append(pairs, port, ":"+strconv.Itoa(int(porttest.ReserveOn(t, hosts...)[0].Port())))
	}
	m.local = strings.NewReplacer(pairs...)
	return s
}

// file returns the first fenced block that begins with a text.
func (s *site) file(begins string) string { return commandThatBegins(s.t, s.files, begins) }

func (s *site) shell(script string) *exec.Cmd {
	script = s.local.Replace(s.exports + script)
	for _, outside := range []string{".example", " /etc/", "=/etc/", "ADDR=:", "addr :"} {
		require.NotContains(s.t, script, outside, "the test must stay on loopback and in its folder")
	}
	cmd := exec.CommandContext(s.t.Context(), "bash", "-euc", script)
	cmd.Dir = s.nodes.Path()
	cmd.WaitDelay = patience
	cmd.Env = []string{
		"HOME=" + cmd.Dir, "PATH=" + filepath.Dir(s.nodes.Binary()) + ":" + os.Getenv("PATH"), "KEYSTEWARD_TIMEOUT=2m",
	}
	return cmd
}

func (s *site) must(script string) string {
	s.t.Helper()
	out, err := s.shell(script).CombinedOutput()
	require.NoError(s.t, err, "%s\n%s", script, out)
	return string(out)
}

// do runs a command of the page.
func (s *site) do(begins string) string {
	s.t.Helper()
	return s.must(s.command(begins))
}

// background starts a script that ends with exec, and returns a function that kills it.
func (s *site) background(script string) func() {
	s.t.Helper()
	cmd := s.shell(script)
	log := new(logtest.Log)
	cmd.Stderr = log
	require.NoError(s.t, cmd.Start())
	kill := sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	s.t.Cleanup(func() {
		kill()
		if s.t.Failed() {
			s.t.Logf("%s:\n%s", script, log)
		}
	})
	return kill
}

// service runs a command with only the variables of a unit's file.
func (s *site) service(variables, command string) func() {
	s.t.Helper()
	return s.background("unset ${!KEYSTEWARD_*}; set -a\n" + variables + "\nexec " + command)
}

// etc returns the folder that stands for /etc/keysteward on a machine.
func (s *site) etc(machine string) string {
	folder := s.nodes.Path("etc-" + machine)
	require.NoError(s.t, os.MkdirAll(folder, 0o700))
	return folder
}

// startNode follows step 1 on a machine. Further variables replace those of that step.
func (s *site) startNode(name, further string) {
	s.t.Helper()
	there := strings.NewReplacer("n1", name, "/etc/keysteward", s.etc(name), "ADDR=:", "ADDR="+name+".example:")
	s.must(there.Replace(s.command("sudo install -o keysteward ")))
	s.command("sudo systemctl enable --now keysteward")
	// The quarantine is shorter than on a public network, and a busy machine causes no election.
	const forTest = "KEYSTEWARD_REST_AFTER_PROOF=0s\nKEYSTEWARD_HEARTBEAT_TIMEOUT=2s\n"
	variables := there.Replace(s.file("KEYSTEWARD_NETWORK")) + forTest + further
	s.stopNode[name] = s.service(variables, "keysteward server --data-dir data-"+name)
}

// bringKeystores writes the folder of step 3, and stops the old validator client.
func (s *site) bringKeystores() {
	password, err := keystore.NewPassword([]byte("a long password"))
	require.NoError(s.t, err)
	for key, secret := range s.old.secrets {
		store, err := keystore.Encrypt(secret, password, keystore.PBKDF2, "", rand.Reader)
		require.NoError(s.t, err)
		encoded, err := json.Marshal(store)
		require.NoError(s.t, err)
		s.old.write("keystores/"+key+".json", string(encoded))
	}
	s.old.write("keystores/password.txt", string(password.Reveal()))
	s.old.stop(s.old.inFiles)
	require.NoError(s.t, os.Rename(s.nodes.Path(databaseFile), s.nodes.Path("keystores", "protection.json")))
}

// tryBackup follows step 5. The reader's shell would know the temporary node as $!.
func (s *site) tryBackup() {
	s.do("keysteward backup")
	server := strings.NewReplacer(" &", "", "addr :", "addr n1.example:").Replace(s.command("keysteward server"))
	stop := s.background("exec " + server)
	s.do("keysteward restore")
	list := s.do("keysteward keys list")
	for _, key := range s.old.inFiles {
		require.Contains(s.t, list, key)
	}
	stop()
	s.must(strings.TrimPrefix(s.command("kill $!"), "kill $!; wait $!;"))
}

// siteProxy is the proxy of one validator client.
type siteProxy struct {
	site      *site
	client    *keymanager
	signer    *duties.Client
	variables string
	stop      func()
}

// installProxy follows step 4 on a machine of its own, up to the start of the service.
func (s *site) installProxy(pod string) *siteProxy {
	s.t.Helper()
	listen := porttest.Reserve(s.t).String()
	p := &siteProxy{site: s, client: startKeymanager(s.t)}
	p.signer = duties.New([]string{"http://" + listen}, "", "", nil)
	s.t.Cleanup(p.signer.Close)
	there := strings.NewReplacer("client-1", pod, "/etc/keysteward", s.etc(pod),
		"127.0.0.1:9010", listen, "http://127.0.0.1:5062", p.client.URL)
	s.write("api-token.txt", keymanagerToken)
	for _, begins := range []string{"keysteward tokens", "sudo install -o keysteward-proxy", "sudo install -m"} {
		s.must(there.Replace(s.command(begins)))
	}
	p.variables = there.Replace(s.file("KEYSTEWARD_SIGNER"))
	return p
}

func (p *siteProxy) start(further string) {
	unit := p.site.command("sudo systemctl enable --now keysteward-signer-proxy@")
	pool := regexp.MustCompile(`@(\w+)$`).FindStringSubmatch(unit)[1]
	p.stop = p.site.service(p.variables+further, `keysteward signer-proxy --pod "$KEYSTEWARD_POD" --pool `+pool)
}

// awaitSignatures waits until the client has each key with the pool's fee recipient, and gets an
// attestation signed with it.
func (p *siteProxy) awaitSignatures() {
	s := p.site
	s.t.Helper()
	for _, key := range s.old.inFiles {
		require.EventuallyWithT(s.t, func(c *assert.CollectT) {
			require.True(c, strings.EqualFold(local.WithdrawalAddress, p.client.feeRecipient(key)), "it lacks %s", key)
			slot := s.chain.Slot(time.Now())
			_, err := p.signer.Sign(s.t.Context(), key, s.chain.Attestation(slot-slot%s.chain.SlotsPerEpoch, 0))
			require.NoError(c, err)
		}, 3*patience, pollTime)
	}
}
