//go:build integration

package scenarios

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/pqcontracts"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/programs"
)

// izarPool has the validators from first to last of the seed. The funding account owns every nth,
// and the customer the others.
type izarPool struct {
	name             string
	first, last, nth int
	planFlags        []string
}

var (
	ownPool   = izarPool{"own", 0, 119, 1, []string{"--consolidate", "--target-eth", "1400"}}
	mixedPool = izarPool{"mixed", 120, 559, 4, []string{"--consolidate"}}
	smallPool = izarPool{"small", 560, 599, 2, nil}
	izarPools = []izarPool{ownPool, mixedPool, smallPool}
)

const (
	izarValidators = 600
	fundedStakes   = 120 + 110 + 20
	// The pool own has three targets. In mixed, the funding account has one and the customer two.
	izarTargets = 6
	// calmPoll is for answers that have all validators.
	calmPoll = 500 * time.Millisecond
)

type izarStake struct {
	owner common.Address
	pool  string
}

type izarTest struct {
	*launcher

	t      *testing.T
	dir    string
	points failpoint.Folder
	chain  *hezeChain
	client *client.Client
	stakes map[validator.PublicKey]izarStake
	// files and kills count the files of requests, and the killed nodes.
	files, kills int
}

// TestValidatorsGetThroughIzar plans, builds and registers 600 validators while leaders, builders
// and a disk are lost, and a backup is restored. The chain must get exactly the planned requests.
func TestValidatorsGetThroughIzar(t *testing.T) {
	t.Parallel()
	d := newIzarTest(t)
	d.adoptValidators()
	d.plan()
	d.buildWithKills()
	d.plan()
	backup := filepath.Join(d.dir, "state.ksbackup")
	d.must("backup", "--out", backup)

	d.registerWithKills()
	d.sendSourceBeforeItsTarget()
	requests := d.requestsOfCustomer(mixedPool)
	require.Len(t, requests, 330, "the ignored request is among them")
	d.chain.sendAsCustomer(requests[:100])
	d.sendWithKills()
	d.restoreWhileSending(backup)

	for range 2 {
		d.registerFunded()
	}
	d.chain.sendAsCustomer(d.requestsOfCustomer(mixedPool))
	d.chain.sendAsCustomer(d.requestsOfCustomer(smallPool))
	d.must("pq", "register", d.planFile(ownPool), "--yes", "--wait")
	// No request counts before the beacon state has it.
	d.awaitStates(map[wire.PQState]int{wire.PQStateSent: izarValidators})
	require.Contains(t, d.izarItems(), "pq-unregistered")

	d.chain.finalize()
	keys := izarTargets + smallPool.last - smallPool.first + 1
	d.awaitStates(map[wire.PQState]int{wire.PQStateRegistered: keys, wire.PQStateConsolidates: izarValidators - keys})
	require.Eventually(t, func() bool { return len(d.izarItems()) == 0 }, patience, calmPoll)
	require.Empty(t, d.must("pq", "list", "--missing", "-o", "name"))
	d.plan()
	for _, pool := range izarPools {
		require.Contains(t, d.must("pq", "register", d.planFile(pool), "--yes"),
			"validators: 0 with a new request, 0 already being sent")
	}
	d.requireExactlyThePlans(d.chain.logs()[1:]) // The first is the customer's mistake.
	require.Equal(t, fundedStakes, d.chain.nonce(d.FundedAddress()), "no transaction has reverted")
	require.Equal(t, d.kills, d.Losses(), "no node has crashed")
}

func newIzarTest(t *testing.T) *izarTest {
	t.Helper()
	d := &izarTest{t: t, launcher: openLauncher(t, 3), dir: t.TempDir(), points: failpoint.Folder(t.TempDir())}
	d.chain = startHezeChain(t, d.FundedAddress(), d.Beacon())
	d.Use(programs.Path(t, "keysteward-failpoints"))
	d.Env = []string{failpoint.Variable + "=" + string(d.points)}
	d.stakeAtGenesis()
	d.startCluster()
	return d
}

func (d *izarTest) startCluster() {
	d.UseChain(d.chain.cluster)
	d.Flags = func(int) []string {
		return []string{
			"--beacon-api", d.chain.beacon.URL, "--index-all-deposits",
			"--pq-contract", pqcontracts.Registrations.Hex(),
			"--allowed-withdrawal-addresses", d.FundedAddress().Hex(),
		}
	}
	require.NoError(d.t, d.StartNodes(d.t.Context()))
	d.connect()
}

func (d *izarTest) connect() {
	var err error
	d.client, err = client.New(client.Config{Servers: d.APIs(), TokenFile: d.AdminToken(), RetryFor: patience})
	require.NoError(d.t, err)
	d.t.Cleanup(d.client.Close)
}

// newSeed writes the mnemonic with which the cluster will be initialized.
func (d *izarTest) newSeed() *validator.Seed {
	mnemonic, err := validator.NewMnemonic([32]byte(common.FromHex(randomHex())))
	require.NoError(d.t, err)
	require.NoError(d.t, os.WriteFile(d.MnemonicFile(), []byte(mnemonic.Reveal()+"\n"), 0o600))
	return mnemonic.Seed("")
}

func (d *izarTest) stakeAtGenesis() {
	seed := d.newSeed()
	d.stakes = make(map[validator.PublicKey]izarStake)
	for _, pool := range izarPools {
		for i := pool.first; i <= pool.last; i++ {
			secret, err := seed.SigningKey(uint64(i))
			require.NoError(d.t, err)
			pubkey, owner := secret.PublicKey(), d.chain.customerAddress()
			if i%pool.nth == 0 {
				owner = d.FundedAddress()
			}
			d.stakes[pubkey] = izarStake{owner, pool.name}
			v := beacontest.NewValidator(i, "active_ongoing")
			v.Credentials = validator.AddressCredentials(owner)
			d.chain.beacon.Set(func(b *beacontest.Node) { b.Validators[pubkey] = v })
		}
	}
}

func (d *izarTest) adoptValidators() {
	require.NoError(d.t, d.InitSeed(d.t.Context()))
	d.awaitStates(map[wire.PQState]int{wire.PQStateNoKey: izarValidators})
	for _, pool := range izarPools {
		_, err := d.client.Pool(pool.name).Put(d.t.Context(), wire.PoolSpec{
			Namespaces: []string{pool.name}, Payer: wire.PoolSpecPayerPayerExternal,
			WithdrawalAddress: d.FundedAddress().Hex(),
		})
		require.NoError(d.t, err)
		d.must("keys", "move", fmt.Sprintf("seed:%d-%d", pool.first, pool.last), "--pool", pool.name, "--yes")
	}
}

func (d *izarTest) planFile(pool izarPool) string { return filepath.Join(d.dir, pool.name+".json") }

// plan fails if an earlier call has written another plan.
func (d *izarTest) plan() {
	for _, pool := range izarPools {
		d.must("pq", append([]string{"plan", "--pool", pool.name, "--out", d.planFile(pool)}, pool.planFlags...)...)
	}
}

// startBuilder builds tiny keys, because a builder gets little time from a busy processor.
func (d *izarTest) startBuilder(pool izarPool, shard string) *izarCommand {
	return d.start("pq", "build", d.planFile(pool), "--leaves", "16", "--shard", shard+"/2",
		"--out", filepath.Join(d.dir, "shard-"+shard))
}

// buildWithKills kills a builder and a leader that is about to commit something, twice. The second
// leader loses its disk. The other builder must outlast both.
func (d *izarTest) buildWithKills() {
	survivor := d.startBuilder(smallPool, "2")
	for _, losesDisk := range []bool{false, true} {
		victim := d.startBuilder(smallPool, "1")
		victim.await("stored key")
		require.NoError(d.t, d.points.Arm(node.PointEnqueue))
		leader := d.awaitFailpoint(d.t, d.points, node.PointEnqueue)
		victim.kill()
		d.killNode(leader, losesDisk)
	}
	survivor.succeed()
	for _, pool := range izarPools {
		first, second := d.startBuilder(pool, "1"), d.startBuilder(pool, "2")
		first.succeed()
		second.succeed()
		require.Contains(d.t, d.startBuilder(pool, "1").succeed(), "0 keys built")
	}
}

// registerWithKills leaves all requests of the funding account waiting at the chain's gate.
func (d *izarTest) registerWithKills() {
	for _, killsCommand := range []bool{true, false} {
		require.NoError(d.t, d.points.Arm(node.PointEnqueue))
		command := d.start("pq", "register", d.planFile(ownPool), "--yes")
		leader := d.awaitFailpoint(d.t, d.points, node.PointEnqueue)
		if killsCommand {
			command.kill()
		}
		d.killNode(leader, false)
		if !killsCommand {
			command.succeed()
		}
	}
	d.registerFunded()
}

// registerFunded requires that only the customer's validators are refused.
func (d *izarTest) registerFunded() {
	for _, pool := range izarPools {
		command := d.start("pq", "register", d.planFile(pool), "--yes", "-o", "json")
		_ = command.wait() // A refusal is a failure.
		var report wire.PQRequests
		require.NoError(d.t, json.Unmarshal([]byte(command.out.String()), &report), command.errs.String())
		require.Len(d.t, report.Requests, pool.last-pool.first+1)
		for _, q := range report.Requests {
			isFunded := q.Owner == d.FundedAddress().Hex()
			isSending := q.Outcome == wire.PQOutcomeIssued || q.Outcome == wire.PQOutcomeSending
			require.True(d.t, q.Outcome == wire.PQOutcomeOnChain || isSending == isFunded, "%+v", q)
		}
	}
}

// requestsOfCustomer repeats the command, which then fails if it would write another file.
func (d *izarTest) requestsOfCustomer(pool izarPool) []pqfile.Request {
	d.files++
	name := filepath.Join(d.dir, fmt.Sprintf("requests-%d.json", d.files))
	for range 2 {
		require.Contains(d.t, d.must("pq", "register", d.planFile(pool), "--out", name),
			"to be sent from "+d.chain.customerAddress().Hex())
	}
	file, err := pqfile.ReadRequests(name)
	require.NoError(d.t, err)
	return file.Entries
}

func (d *izarTest) sendSourceBeforeItsTarget() {
	requests := d.requestsOfCustomer(mixedPool)
	source := requests[len(requests)-1]
	d.chain.sendAsCustomer([]pqfile.Request{source})
	d.chain.finalize()
	require.Eventually(d.t, func() bool { return slices.Contains(d.izarItems(), "pq-ignored") }, 2*patience, calmPoll)
	require.Equal(d.t, source.Pubkey.String()+"\n", d.must("pq", "list", "--state", "ignored", "-o", "name"))
}

// sendWithKills kills leaders that do not know whether the chain has their transactions.
func (d *izarTest) sendWithKills() {
	waiting := d.start("pq", "register", d.planFile(ownPool), "--yes", "--wait")
	for i, fate := range []sendFate{sendIsUnanswered, sendIsLost, sendIsUnanswered} {
		d.chain.holdSending(d.FundedAddress(), 40*i, fate)
		leader, err := d.AwaitLeader(d.t.Context())
		require.NoError(d.t, err)
		d.killNode(leader, false)
		d.registerFunded()
	}
	d.chain.holdSending(d.FundedAddress(), 130, sendIsUnanswered)
	waiting.kill()
}

// restoreWhileSending restores a state without any request. Requests must wait for the
// confirmation, but not for the hold on payments.
func (d *izarTest) restoreWhileSending(backup string) {
	require.Less(d.t, d.chain.nonce(d.FundedAddress()), fundedStakes)
	d.must("restore", backup, "--force-older", "--yes")
	early := d.start("pq", "register", d.planFile(smallPool), "--yes")
	require.Error(d.t, early.wait())
	require.Contains(d.t, early.errs.String(), "keysteward restore status")
	close(d.chain.fates)
	d.must("restore", "confirm", "--validators-stopped", "--without-chain-check", "--wait")
}

func (d *izarTest) killNode(i int, losesDisk bool) {
	d.kills++
	d.stopNode(d.t, i, syscall.SIGKILL)
	require.NoError(d.t, d.points.Release(node.PointEnqueue))
	if losesDisk {
		require.NoError(d.t, os.RemoveAll(d.DataDir(i)))
	}
	d.startNode(d.t, i)
	d.awaitVoters(d.t, 3)
}

func (d *izarTest) awaitStates(want map[wire.PQState]int) {
	d.t.Helper()
	require.EventuallyWithT(d.t, func(t *assert.CollectT) {
		out, err := d.keysteward(d.t, "pq", "list", "-o", "json", "--timeout", patience.String())
		require.NoError(t, err, out)
		var list wire.PQValidatorPage
		require.NoError(t, json.Unmarshal([]byte(out), &list))
		states := make(map[wire.PQState]int)
		for _, v := range list.Validators {
			states[v.State]++
		}
		require.Equal(t, want, states)
	}, 2*patience, calmPoll)
}

// izarItems returns the codes that keysteward status shows about post-quantum keys.
func (d *izarTest) izarItems() (codes []string) {
	overview, err := d.client.Overview(d.t.Context())
	require.NoError(d.t, err)
	for _, item := range overview.Attention.Items {
		if strings.HasPrefix(item.Code, "pq-") {
			codes = append(codes, item.Code)
		}
	}
	return codes
}

func (d *izarTest) must(name string, args ...string) string {
	d.t.Helper()
	return d.start(name, args...).succeed()
}

// izarCommand is a client command that runs beside the test.
type izarCommand struct {
	t         *testing.T
	cmd       *exec.Cmd
	out, errs logtest.Log
	// wait may be called more than once.
	wait func() error
}

func (d *izarTest) start(name string, args ...string) *izarCommand {
	d.t.Helper()
	d.t.Log(time.Now().Format(time.TimeOnly), name, args)
	ctx, cancel := context.WithTimeout(d.t.Context(), 5*patience)
	c := &izarCommand{t: d.t, cmd: exec.CommandContext(ctx, d.Binary(), d.ClientArgs(d.AdminToken(), name, args...)...)}
	c.cmd.Stdout, c.cmd.Stderr = &c.out, &c.errs
	c.wait = sync.OnceValue(c.cmd.Wait)
	d.t.Cleanup(func() {
		cancel()
		_ = c.wait()
	})
	require.NoError(d.t, c.cmd.Start())
	return c
}

// succeed returns the standard output.
func (c *izarCommand) succeed() string {
	c.t.Helper()
	require.NoError(c.t, c.wait(), "%s\n%s%s", c.cmd.Args, &c.out, &c.errs)
	return c.out.String()
}

func (c *izarCommand) await(progress string) {
	c.t.Helper()
	require.Eventually(c.t, func() bool { return strings.Contains(c.errs.String(), progress) },
		3*patience, pollTime/10, "%s", &c.errs)
}

// kill tolerates a command that has just succeeded.
func (c *izarCommand) kill() {
	c.t.Helper()
	_ = c.cmd.Process.Kill()
	_ = c.wait()
	require.LessOrEqual(c.t, c.cmd.ProcessState.ExitCode(), 0, "%s\n%s", c.cmd.Args, &c.errs)
}
