//go:build devnet

package devnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/programs"
)

// devnetTest is a devnet with the steps that tests are made of. A step fails the test that it is
// given.
type devnetTest struct {
	*Devnet
	judge  Judge
	alarms apitest.Alarms
	client *client.Client
	root   string // of the repository
}

func newDevnetTest(t *testing.T, changes ...func(*Options)) *devnetTest {
	t.Helper()
	root, err := programs.Root()
	require.NoError(t, err)
	options, err := ReadOptions(os.Getenv, root)
	require.NoError(t, err)
	for _, change := range changes {
		change(&options)
	}
	d, err := Start(t.Context(), options, t.Output())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	c, err := client.New(client.Config{Servers: d.Nodes.APIs(), TokenFile: d.Nodes.AdminToken(), CAFile: d.Nodes.CA()})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	w := &devnetTest{Devnet: d, client: c, root: root}
	w.judgeAlarms(t)
	return w
}

// readOverview also shows the items to the judge of alarms, because the caller may end one before
// the judge looks again.
func (w *devnetTest) readOverview(ctx context.Context, t *testing.T) (wire.Overview, error) {
	t.Helper()
	overview, err := w.client.Overview(ctx)
	for _, item := range w.alarms.See(overview.Attention) {
		w.logf(t, "ALARM %s (%s): %s: %s", item.Code, item.Severity, item.Title, item.Text)
	}
	return overview, err
}

// judgeAlarms reads the attention list twice per slot. The test fails for any item that it has not
// announced by then.
func (w *devnetTest) judgeAlarms(t *testing.T) {
	t.Helper()
	var watching sync.WaitGroup
	watching.Go(func() {
		for sleep.For(t.Context(), w.Slot/2) == nil {
			_, _ = w.readOverview(t.Context(), t) // It fails while nodes are killed.
		}
	})
	t.Cleanup(func() {
		watching.Wait()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), w.Slot)
		defer cancel()
		_, _ = w.readOverview(ctx, t) // A test can end as soon as it has seen its last item.
		assert.NoError(t, w.alarms.Verdict())
	})
}

// dutyAlarms are true while keys have no working client. Which of them appear depends on who
// proposes meanwhile.
var dutyAlarms = []string{"duties-missed", "block-missed", "proposals-failing"}

// together runs subtests at the same time, whatever -parallel says, and waits for them.
func together(t *testing.T, tests map[string]func(*testing.T)) {
	t.Helper()
	var group sync.WaitGroup
	for name, test := range tests {
		group.Go(func() { t.Run(name, test) })
	}
	group.Wait()
}

func (w *devnetTest) logf(t *testing.T, format string, args ...any) {
	t.Helper()
	slot := w.Now()
	fmt.Fprintf(t.Output(), "epoch %d, slot %d: %s\n", w.EpochOf(slot), slot, fmt.Sprintf(format, args...))
}

var longKey = regexp.MustCompile(`(0x[0-9a-f]{8})[0-9a-f]{88}`)

// keysteward runs a command as an admin, and requires exit code 0.
func (w *devnetTest) keysteward(t *testing.T, args ...string) string {
	t.Helper()
	w.logf(t, "keysteward %s",
		longKey.ReplaceAllString(strings.ReplaceAll(strings.Join(args, " "), w.Dir+"/", ""), "$1…"))
	ctx, cancel := context.WithTimeout(t.Context(), 8*w.EpochTime())
	defer cancel()
	out, err := w.Nodes.Keysteward(ctx, args[0], args[1:]...)
	require.NoError(t, err, out)
	return out
}

func (w *devnetTest) await(t *testing.T, what string, epochs uint64, done func() bool) {
	t.Helper()
	require.NoError(t, w.Await(t.Context(), what, epochs, done))
}

func (w *devnetTest) awaitSlot(t *testing.T, slot uint64) {
	t.Helper()
	require.NoError(t, w.AwaitSlot(t.Context(), slot))
}

// nextEpoch is the first slot of the n-th epoch from now.
func (w *devnetTest) nextEpoch(n uint64) uint64 { return w.FirstSlot(w.EpochOf(w.Now()) + n) }

// awaitStake waits until the beacon chain shows something of a validator.
func (w *devnetTest) awaitStake(t *testing.T, key, what string, epochs uint64, shows func(Stake) bool) (s Stake) {
	t.Helper()
	w.await(t, fmt.Sprintf("%s of %.10s", what, key), epochs, func() bool {
		var err error
		s, err = w.Stake(t.Context(), key)
		return err == nil && shows(s)
	})
	return s
}

// keysIn returns the public keys in a state.
func (w *devnetTest) keysIn(t *testing.T, state wire.KeyState) (list []string) {
	t.Helper()
	for key, err := range w.client.Keys(t.Context(), state) {
		require.NoError(t, err)
		list = append(list, key.Pubkey)
	}
	return list
}

// killLeader kills the leader now, and starts it again two slots later.
func (w *devnetTest) killLeader(t *testing.T) {
	t.Helper()
	w.alarms.May("member-unreachable")
	cluster, err := w.client.Cluster(t.Context())
	require.NoError(t, err)
	leader := slices.IndexFunc(cluster.Nodes, func(n wire.Node) bool { return n.ID == cluster.Leader })
	require.GreaterOrEqual(t, leader, 0, "no leader")
	i := slices.Index(w.Nodes.APIs(), cluster.Nodes[leader].API)
	require.NoError(t, w.Nodes.Signal(i, syscall.SIGKILL))
	w.logf(t, "killed the leader %s", cluster.Leader)
	require.NoError(t, w.Nodes.AwaitEnd(t.Context(), i))
	w.awaitSlot(t, w.Now()+2)
	require.NoError(t, w.Nodes.StartNode(t.Context(), i))
	require.NoError(t, w.Nodes.AwaitReady(t.Context()))
}

// awaitProposer waits for the start of the next slot whose proposer is wanted.
func (w *devnetTest) awaitProposer(t *testing.T, wanted func(index uint64) bool) {
	t.Helper()
	for slot := w.Now() + 1; ; slot++ {
		w.awaitSlot(t, slot-1)
		proposers, err := w.Proposers(t.Context(), w.EpochOf(slot))
		require.NoError(t, err)
		if wanted(proposers[slot]) && w.Now() < slot {
			w.awaitSlot(t, slot)
			return
		}
	}
}

// exportOutside stops the outside validator client, and returns a folder with its keystores and
// slashing protection.
func (w *devnetTest) exportOutside(t *testing.T) string {
	t.Helper()
	// Blocks need no excuse here: those of the quarantine and of the client's start raise no item.
	w.alarms.May("keys-unconfirmed")
	dir := w.Path("exported")
	require.NoError(t, writeInteropWallet(t.Context(), dir, ControlKeys, OutsideKeys))
	require.NoError(t, w.Stop(t.Context(), Outside))
	require.NoError(t, Run(t.Context(), w.Validator(), "slashing-protection-history", "export", "--accept-terms-of-use",
		"--datadir", w.Path(Outside), "--slashing-protection-export-dir", dir))
	return dir
}

// pod is Prysm's validator client with a lasting folder.
type pod struct {
	*devnetTest
	name  string
	count int
	keys  []string
}

func (w *devnetTest) pod(name string, count int) *pod {
	return &pod{devnetTest: w, name: name, count: count}
}

func (p *pod) path(elements ...string) string {
	return filepath.Join(p.Path(p.name), filepath.Join(elements...))
}

func (p *pod) allocate(t *testing.T, flags ...string) {
	t.Helper()
	p.keysteward(t, append([]string{"allocate", "--pod", p.name, "--keys", strconv.Itoa(p.count), "--layout", "prysm"},
		flags...)...)
	p.keys = strings.Fields(p.keysteward(t, "keys", "list", "--pod", "default/"+p.name, "-o", "name"))
	require.Len(t, p.keys, p.count)
}

// startRemote allocates keys of the remote signer, and starts the proxy. It starts the client once
// the keys are active, because Prysm would notice that an epoch late. It returns the first slot on
// duty.
func (p *pod) startRemote(t *testing.T) uint64 {
	t.Helper()
	ports, err := p.Nodes.FreePorts(t.Context(), 1)
	require.NoError(t, err)
	listen := net.JoinHostPort(loopback, strconv.Itoa(ports[0]))
	p.allocate(t, "--remote-signer", "--out", p.path("config"), "--signer-url", "http://"+listen)
	p.keysteward(t, "tokens", "create", p.name, "--pod", p.name,
		"--max-keys", strconv.Itoa(p.count), "--out", p.path("token"))
	uid, err := os.ReadFile(p.path("config", ".keysteward-pod-uid"))
	require.NoError(t, err)
	require.NoError(t, p.Launch(t.Context(), p.name+"-proxy", p.Program, "signer-proxy", "--listen", listen,
		"--signer", strings.Join(p.Nodes.Signers(), ","), "--token-file", p.path("token"), "--ca-file", p.Nodes.CA(),
		"--pod-uid", strings.TrimSpace(string(uid))))
	require.NoError(t, await.Until(t.Context(), time.Minute,
		errors.New("the proxy does not listen"), func() (bool, error) {
			conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", listen)
			return err == nil && conn.Close() == nil, nil
		}))
	for _, key := range p.keys {
		p.awaitStake(t, key, "the activation", 8, func(s Stake) bool { return s.Status == "active_ongoing" })
	}
	return p.startClient(t, "--config-file", p.path("config", "remote-signer.yaml"), "--datadir", p.path("data"),
		"--wallet-dir", p.path("wallet"))
}

// startKeystores does what an init container and the client do at each start. It returns the first
// slot on duty: the slashing protection blocks the epoch in which it was written.
func (p *pod) startKeystores(t *testing.T) uint64 {
	t.Helper()
	p.allocate(t, "--out", p.path("keys"), "--slashing-protection", p.path("protection.json"))
	unblocked := p.nextEpoch(1)
	importProtection, start := p.documented(t)
	require.NoError(t, Run(t.Context(), p.Validator(), importProtection...))
	return max(unblocked, p.startClient(t, start...))
}

// documented returns the arguments of Prysm's two commands from the manual itself, with the pod's
// paths.
func (p *pod) documented(t *testing.T) (importProtection, start []string) {
	t.Helper()
	manual, err := os.ReadFile(filepath.Join(p.root, "docs", "validators/fixed-keys.md"))
	require.NoError(t, err)
	row := regexp.MustCompile("(?m)^\\| `prysm` \\|.*`validator (slashing[^`]+)` \\| `validator ([^`]+)`").
		FindStringSubmatch(string(manual))
	require.NotNil(t, row, "docs/validators/fixed-keys.md has no row with Prysm's commands")
	paths := strings.NewReplacer("=FILE", "="+p.path("protection.json"), "=keys", "="+p.path("keys"))
	arguments := func(command string) (list []string) {
		for word := range strings.FieldsSeq(command) {
			list = append(list, paths.Replace(word))
		}
		return list
	}
	return arguments(row[1]), arguments(row[2])
}

// startClient waits until Prysm has its duties, and returns the first slot that it surely serves.
func (p *pod) startClient(t *testing.T, flags ...string) uint64 {
	t.Helper()
	schedules := func() int {
		log, _ := os.ReadFile(p.path("log"))
		return strings.Count(string(log), "Schedule for epoch")
	}
	before := schedules()
	require.NoError(t, p.Launch(t.Context(), p.name, p.Validator(), append(p.ValidatorFlags(), flags...)...))
	p.await(t, "the start of "+p.name, 2, func() bool { return schedules() > before })
	p.logf(t, "%s is on duty", p.name)
	return p.Now() + 2
}

// stop ends the client, and returns the first slot that it may have left unfinished.
func (p *pod) stop(t *testing.T) uint64 {
	t.Helper()
	slot := p.Now()
	require.NoError(t, p.Stop(t.Context(), p.name))
	return slot
}

// expect tells the judge that the pod's keys must do all duties in some slots.
func (p *pod) expect(t *testing.T, name string, from, to uint64) {
	t.Helper()
	p.judge.Expect(Shift{Name: name, From: from, To: to, Validators: p.indexes(t)})
}

func (p *pod) indexes(t *testing.T) (list []uint64) {
	t.Helper()
	for _, key := range p.keys {
		stake, err := p.Stake(t.Context(), key)
		require.NoError(t, err)
		list = append(list, uint64(stake.Index))
	}
	return list
}

// assertDuties judges the epochs from first to last, and returns their duties.
func (w *devnetTest) assertDuties(t *testing.T, first, last uint64) []Duty {
	t.Helper()
	w.awaitSlot(t, w.FirstSlot(last+2)) // reading old states would disturb the duties
	var epochs [][]Duty
	for epoch := first; epoch <= last; epoch++ {
		duties, err := w.Duties(t.Context(), epoch)
		require.NoError(t, err)
		epochs = append(epochs, duties)
	}
	//nolint:testifylint // The caller's checks add to a failed verdict.
	assert.NoError(t, w.judge.Verdict(t.Output(), first, epochs))
	return slices.Concat(epochs...)
}

// logStatus prints the output of keysteward status, and returns it as one line.
func (w *devnetTest) logStatus(t *testing.T) string {
	t.Helper()
	status, _ := w.Nodes.Keysteward(t.Context(), "status") // It fails if something needs attention.
	w.logf(t, "%s", status)
	return strings.Join(strings.Fields(status), " ")
}
