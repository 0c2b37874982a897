//go:build integration

package scenarios

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/cluster/test/xmsspeer"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/programs"
)

// forkPod has the next two validators of its pool.
type forkPod struct {
	name, pool string
	layout     keystore.Layout
}

var (
	forkPods = []forkPod{
		{"lighthouse", "keys", keystore.Lighthouse},
		{"prysm", "keys", keystore.Prysm},
		{"target", "merged", keystore.Prysm},
		{"sources", "merged", keystore.Lighthouse},
		{"forgotten", "late", keystore.Prysm},
	}
	// survivors has the indexes of the validators that register a key.
	survivors = []int{0, 1, 2, 3, 4}
)

type forkTest struct {
	*izarTest
	fork *forkChain
	uids map[string]string
	// items has every code that status has shown.
	items map[string]string
}

// TestPodsAttestAcrossIzar takes ten validators through the fork. Five register a key, three are
// consolidated, and two are forgotten.
func TestPodsAttestAcrossIzar(t *testing.T) {
	t.Parallel()
	d := newForkTest(t)
	d.adopt()
	for _, pod := range forkPods {
		d.startPod(pod)
	}
	d.register()
	require.Eventually(t, func() bool { return slices.Contains(d.izarItems(), "pq-pods-unready") }, patience, calmPoll)
	backup := filepath.Join(d.dir, "state.ksbackup")
	d.must("backup", "--out", backup)
	paid := d.chain.nonce(d.FundedAddress())

	for _, pod := range forkPods {
		d.startPod(pod, "--post-quantum")
	}
	require.Eventually(t, func() bool { return !slices.Contains(d.izarItems(), "pq-pods-unready") }, patience, calmPoll)
	d.awaitVotes()
	d.chain.beacon.Set(func(b *beacontest.Node) { b.ScheduleIzar(b.HeadSlot/b.SlotsPerEpoch+3, beacontest.Lighthouse) })
	d.awaitRetirements()
	d.awaitVotes()

	leader := d.awaitLeader(t)
	d.stopNode(t, leader, syscall.SIGKILL)
	for _, pod := range forkPods {
		d.replacePod(pod)
		said := d.startPod(pod, "--post-quantum")
		if pod.name == "sources" || pod.name == "forgotten" {
			require.Contains(t, said, "this pod has no validator left")
		}
	}
	d.startNode(t, leader)
	d.awaitVotes()
	for range 3 {
		d.startPod(forkPods[0], "--post-quantum")
		d.startPod(forkPods[1], "--post-quantum")
	}
	d.awaitVotes()
	d.requireOnlyItems("fork-unknown", "validators-lost", "pq-deadline", "pq-unregistered")

	d.restoreIntoNewCluster(backup)
	d.awaitRetirements()
	for _, pod := range forkPods {
		d.replacePod(pod)
		d.startPod(pod, "--post-quantum")
	}
	d.awaitVotes()

	d.verifyWithOfficialLibrary()
	require.Equal(t, paid, d.chain.nonce(d.FundedAddress()), "nothing is paid")
	require.Equal(t, 4, d.Losses(), "no node has crashed")
}

func newForkTest(t *testing.T) *forkTest {
	t.Helper()
	d := &forkTest{
		izarTest: &izarTest{t: t, launcher: openLauncher(t, 3), dir: t.TempDir()},
		fork:     &forkChain{t: t, clients: map[string]*izarClient{}, attested: map[int]uint64{}},
		uids:     map[string]string{}, items: map[string]string{},
	}
	d.chain = startHezeChain(t, d.FundedAddress(), d.Beacon())
	close(d.chain.fates)
	seed := d.newSeed()
	d.chain.beacon.Set(func(b *beacontest.Node) {
		for i := range 2 * len(forkPods) {
			secret, err := seed.SigningKey(uint64(i))
			require.NoError(t, err)
			v := beacontest.NewValidator(i, "active_ongoing")
			v.Credentials = validator.AddressCredentials(d.FundedAddress())
			b.Validators[secret.PublicKey()] = v
			d.fork.validators = append(d.fork.validators, secret.PublicKey())
		}
		d.fork.attach(b)
	})
	d.startCluster()
	return d
}

// adopt puts the validators into pools for which the cluster would pay.
func (d *forkTest) adopt() {
	require.NoError(d.t, d.InitSeed(d.t.Context()))
	d.awaitStates(map[wire.PQState]int{wire.PQStateNoKey: len(d.fork.validators)})
	for i, pod := range forkPods {
		_, err := d.client.Pool(pod.pool).Put(d.t.Context(), wire.PoolSpec{
			Namespaces: []string{"default"}, WithdrawalAddress: d.FundedAddress().Hex(),
			FeeRecipient: common.Address{1}.Hex(), Payer: wire.PoolSpecPayerPayerCluster,
		})
		require.NoError(d.t, err)
		d.must("keys", "move", fmt.Sprintf("seed:%d-%d", 2*i, 2*i+1), "--pool", pod.pool, "--yes")
	}
	d.must("keys", "confirm-stopped", "seed:0-9")
	require.EventuallyWithT(d.t, func(t *assert.CollectT) {
		page, err := d.client.KeyPage(d.t.Context(), wire.KeyStateFree, "")
		require.NoError(t, err)
		require.Len(t, page.Keys, len(d.fork.validators))
	}, 3*patience, calmPoll)
}

// register builds keys that last for 68 minutes more than the hour since genesis.
func (d *forkTest) register() {
	for pool, flags := range map[string][]string{"keys": nil, "merged": {"--consolidate"}} {
		plan := filepath.Join(d.dir, pool+".json")
		d.must("pq", append([]string{"plan", "--pool", pool, "--out", plan}, flags...)...)
		build := d.start("pq", "build", plan, "--leaves", "131072", "--out", filepath.Join(d.dir, "builder"))
		build.succeed()
		require.Contains(d.t, build.errs.String(), "pruned keys end at")
		d.must("pq", "register", plan, "--yes", "--wait")
	}
	d.chain.finalize()
	d.awaitStates(map[wire.PQState]int{wire.PQStateRegistered: 5, wire.PQStateConsolidates: 3, wire.PQStateNoKey: 2})
}

func (d *forkTest) setClient(pod forkPod, c *izarClient) {
	d.chain.beacon.Set(func(b *beacontest.Node) {
		b.Before()
		delete(d.fork.clients, pod.name)
		if c != nil {
			d.fork.clients[pod.name] = c
		}
	})
}

// startPod restarts a pod with an empty volume, and returns the warnings of allocate.
func (d *forkTest) startPod(pod forkPod, flags ...string) string {
	d.setClient(pod, nil)
	if d.uids[pod.name] == "" {
		d.uids[pod.name] = randomHex()[:16]
	}
	out := filepath.Join(d.t.TempDir(), "keys")
	command := d.start("allocate", append([]string{
		"--pod", pod.name, "--pod-uid", d.uids[pod.name], "--pool", pod.pool, "--keys", "2", "--kdf", "fast",
		"--layout", string(pod.layout), "--out", out, "--slashing-protection", out + ".json",
	}, flags...)...)
	command.succeed()
	d.setClient(pod, loadIzarClient(d.t, out, pod.layout))
	return command.errs.String()
}

func (d *forkTest) replacePod(pod forkPod) {
	d.setClient(pod, nil)
	status, err := d.client.Allocation(d.t.Context(), "default", pod.name)
	if !client.IsType(err, client.TypeNotFound) {
		require.NoError(d.t, err)
		require.NoError(d.t, d.client.Release(d.t.Context(), client.ReleaseOptions{
			Namespace: "default", Pod: pod.name, PodUID: status.Allocation.PodUID,
			Fence: status.Allocation.Fence, ConfirmStopped: true,
		}))
	}
	delete(d.uids, pod.name)
}

// watch notes the items of status until the condition holds.
func (d *forkTest) watch(what string, holds func() bool) {
	d.t.Helper()
	d.t.Log(time.Now().Format(time.TimeOnly), "waiting for", what)
	require.Eventually(d.t, func() bool {
		overview, _ := d.client.Overview(d.t.Context()) // A later one succeeds.
		for _, item := range overview.Attention.Items {
			d.items[item.Code] = item.Title + ": " + item.Text
		}
		return holds()
	}, 4*patience, calmPoll, what)
}

// awaitVotes waits until every validator with a post-quantum key has attested again.
func (d *forkTest) awaitVotes() {
	d.t.Helper()
	began := uint64(d.Beacon().Slot(time.Now()) / d.Beacon().SlotsPerEpoch)
	d.watch("votes", func() (all bool) {
		d.chain.beacon.Set(func(b *beacontest.Node) {
			b.Before()
			all = !slices.ContainsFunc(survivors, func(index int) bool { return d.fork.attested[index] <= began })
		})
		return all
	})
}

func (d *forkTest) awaitRetirements() {
	d.t.Helper()
	want := slices.Concat(make([]string, 5), slices.Repeat([]string{"consolidated"}, 3),
		slices.Repeat([]string{"unregistered"}, 2))
	d.watch("retirements", func() bool {
		for i, pubkey := range d.fork.validators {
			k, err := d.client.Key(d.t.Context(), pubkey)
			if err != nil || k.RetiredReason != want[i] {
				return false
			}
			assert.EqualValues(d.t, i, *k.ValidatorIndex)
		}
		return true
	})
}

// requireOnlyItems also allows what the killed leader causes.
func (d *forkTest) requireOnlyItems(codes ...string) {
	d.t.Helper()
	require.Contains(d.t, d.items["validators-lost"], "Izar has exited validators of pool late")
	for _, code := range append(codes, "member-unreachable", "tolerates-no-failure") {
		delete(d.items, code)
	}
	require.Empty(d.t, d.items)
}

// restoreIntoNewCluster restores a state that knows neither the fork nor any leaf of a pod.
func (d *forkTest) restoreIntoNewCluster(backup string) {
	for i := range d.Count() {
		d.stopNode(d.t, i, syscall.SIGKILL)
		require.NoError(d.t, os.RemoveAll(d.DataDir(i)))
	}
	require.NoError(d.t, d.Restart(d.t.Context()))
	d.awaitVoters(d.t, 3)
	d.connect()
	d.must("restore", backup, "--yes")
	for _, pod := range forkPods {
		d.setClient(pod, nil)
	}
	d.watch("the fork", func() bool {
		r, err := d.client.Restore(d.t.Context())
		return err == nil && r.AfterIzar
	})
	confirm := d.start("restore", "confirm", "--validators-stopped", "--wait")
	confirm.succeed()
	require.Contains(d.t, confirm.errs.String(), "the chain cannot show that a validator has stopped")
}

func (d *forkTest) verifyWithOfficialLibrary() {
	var proofs []vrfProof
	d.chain.beacon.Set(func(*beacontest.Node) {
		clear(d.fork.clients)
		proofs = d.fork.proofs
	})
	require.Empty(d.t, d.fork.judge.Violations())
	peer, err := xmsspeer.Start(d.t.Context(), programs.Path(d.t, xmsspeer.Tool))
	require.NoError(d.t, err)
	defer func() { require.NoError(d.t, peer.Close()) }()
	signatures := d.fork.judge.Signatures()
	require.GreaterOrEqual(d.t, len(signatures), 4*len(survivors))
	for i, s := range signatures {
		for _, request := range []xmsspeer.Request{
			{Tree: "XMSS", Root: s.Key[:], Message: s.Message[:], Proof: s.Signature[:]},
			{Tree: "VRF", Root: proofs[i].root[:], Index: proofs[i].slot, Proof: proofs[i].proof[:]},
		} {
			request.Operation = "verify"
			answer, err := peer.Call(request)
			require.NoError(d.t, err)
			require.True(d.t, answer.IsValid, "%s of vote %d", request.Tree, i)
		}
	}
	d.t.Logf("%d signatures and as many VRF proofs are valid", len(signatures))
}
