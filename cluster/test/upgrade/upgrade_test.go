//go:build integration

package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/test/programs"
)

func newRolling(t *testing.T, from release, env ...string) *rolling {
	t.Helper()
	r := &rolling{t: t, newer: programs.Path(t, "keysteward")}
	var err error
	r.nodes, err = local.OpenNodes(t.Context(), local.NodesOptions{
		Dir:           filepath.Join(t.TempDir(), "nodes"),
		Keysteward:    from.program(t),
		Count:         members,
		WithoutSigner: !from.hasSigner(),
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			for i := range members {
				t.Log(r.nodes.LogTail(fmt.Sprint("n", i+1)))
			}
		}
		require.NoError(t, r.nodes.Close())
	})
	chain, err := devchain.Start(t.Context(), devchain.Config{
		Dir: filepath.Join(t.TempDir(), "chain"), RPCAddr: r.nodes.ChainAddress(), Funded: r.nodes.FundedAddress(),
		Period: 100 * time.Millisecond,
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, chain.Close()) })
	r.chain = local.ClusterChain{
		RPC: chain.RPC(), ChainID: chain.ChainID(), DepositContract: chain.DepositContract().Hex(),
		ForkVersion: fmt.Sprintf("0x%x", devchain.ForkVersion), FundedAddress: r.nodes.FundedAddress().Hex(),
	}
	require.NoError(t, r.nodes.Start(t.Context(), r.chain, func(int) []string { return nil }, env))
	r.client = r.newClient()
	return r
}

// rolling is a cluster whose nodes are upgraded one after the other.
type rolling struct {
	t      *testing.T
	newer  string
	older  int // feature level of the older version
	nodes  *local.Nodes
	chain  local.ClusterChain
	client *client.Client
	// refusals are the ends of the details that their audit records must have.
	refusals []string
	// pools is what the older version answered.
	pools *poolAnswers
}

func (r *rolling) newClient() *client.Client {
	r.t.Helper()
	c, err := client.New(client.Config{
		Servers: r.nodes.APIs(), TokenFile: r.nodes.AdminToken(), RetryFor: patience, RequestTimeout: 5 * time.Second,
	})
	require.NoError(r.t, err)
	r.t.Cleanup(c.Close)
	return c
}

// restart restarts a node with SIGTERM, as Kubernetes does, and waits until all nodes are ready.
func (r *rolling) restart(i int) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	require.NoError(r.t, r.nodes.Signal(i, syscall.SIGTERM))
	require.NoError(r.t, r.nodes.AwaitEnd(ctx, i))
	require.NoError(r.t, r.nodes.Restart(ctx))
	require.NoError(r.t, r.nodes.AwaitReady(ctx))
}

// load continuously allocates and releases keys.
type load struct {
	workers sync.WaitGroup
	stop    context.CancelFunc
	ended   <-chan struct{}
	done    atomic.Int64
	mu      sync.Mutex
	failed  error
}

func (r *rolling) load(pods int) *load {
	r.t.Helper()
	ctx, cancel := context.WithCancel(r.t.Context())
	l := &load{stop: cancel, ended: ctx.Done()}
	for i := range pods {
		c := r.newClient()
		l.workers.Go(func() {
			for ctx.Err() == nil {
				if err := l.once(ctx, c, fmt.Sprint("load-", i)); err != nil && ctx.Err() == nil {
					l.mu.Lock()
					l.failed = errors.Join(l.failed, err)
					l.mu.Unlock()
				}
			}
		})
	}
	r.t.Cleanup(l.wait)
	return l
}

func (l *load) once(ctx context.Context, c *client.Client, pod string) error {
	a, err := allocate(ctx, c, pod, 1)
	if err != nil {
		return fmt.Errorf("allocate for %s: %w", pod, err)
	}
	l.done.Add(1)
	return c.Release(ctx, client.ReleaseOptions{Namespace: a.Namespace, Pod: pod, PodUID: a.PodUID, Fence: a.Fence})
}

// signUnderLoad adds a pod that asks for a block in every slot, and then for a conflicting one.
func (r *rolling) signUnderLoad(l *load) {
	r.t.Helper()
	key, signer := allocateRemote(r.t, r.nodes, r.client, "remote")
	chain := r.nodes.Beacon()
	l.workers.Go(func() {
		signed := 0
		for slots := time.Tick(time.Duration(chain.SecondsPerSlot) * time.Second); ; {
			select {
			case <-l.ended:
				assert.Positive(r.t, signed)
				return
			case now := <-slots:
				if _, err := signer.Sign(r.t.Context(), key, chain.Block(chain.Slot(now), 0)); err == nil {
					signed++
					_, err = signer.Sign(r.t.Context(), key, chain.Block(chain.Slot(now), 1))
					assert.Error(r.t, err, "two blocks in one slot")
				}
			}
		}
	})
}

func (l *load) wait() {
	l.stop()
	l.workers.Wait()
}

// awaitAllocations waits until the load has made five more allocations.
func (r *rolling) awaitAllocations(l *load) {
	r.t.Helper()
	want := l.done.Load() + 5
	require.Eventually(r.t, func() bool { return l.done.Load() >= want }, patience,
		20*time.Millisecond, "no allocations")
}

// level is the feature level of the cluster.
func (r *rolling) level() int {
	r.t.Helper()
	cluster, err := r.client.Cluster(r.t.Context())
	require.NoError(r.t, err)
	return cluster.FeatureLevel
}

// makeNewVersionLead pauses the last node with the old version until another one leads. The old
// node must then apply entries of a new leader.
func (r *rolling) makeNewVersionLead(old int) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	require.NoError(r.t, r.nodes.Signal(old, syscall.SIGSTOP))
	require.Eventually(r.t, func() bool {
		c, err := r.client.Cluster(r.t.Context())
		return err == nil && c.Leader != "" && !strings.HasPrefix(c.Leader, fmt.Sprint("n", old+1, "-"))
	}, patience, 20*time.Millisecond, "no node with the new version leads")
	require.NoError(r.t, r.nodes.Signal(old, syscall.SIGCONT))
	require.NoError(r.t, r.nodes.AwaitReady(ctx))
	// Wait long enough to detect a leader that raises the level too early.
	for range 3 {
		second := time.NewTimer(time.Second)
		select {
		case <-ctx.Done():
		case <-second.C:
		}
		require.Equal(r.t, r.older, r.level(), "one node still has the old version")
	}
	require.NoError(r.t, r.nodes.AwaitReady(ctx))
}

// A rolling upgrade under load: no request fails, no pod loses keys, no key gets two deposits, and
// the feature level is raised when the last node has the new version.
func TestRollingUpgradeFromReleasedVersion(t *testing.T) {
	t.Parallel()
	forEach(t, slices.DeleteFunc(slices.Clone(releasesToRun()), release.isBelowFloor), upgradeNodeByNode)
}

func upgradeNodeByNode(t *testing.T, from release) {
	t.Helper()
	r := newRolling(t, from)
	held, err := allocate(t.Context(), r.client, "holder", 3)
	require.NoError(t, err)
	r.older = from.level
	r.awaitLevel(r.older)
	l := r.load(3)
	r.signUnderLoad(l)
	r.createPools()
	r.awaitAllocations(l)

	r.nodes.Use(r.newer)
	for i := members - 1; i >= 0; i-- { // as a StatefulSet does
		require.Equal(t, r.older, r.level(), "%d nodes still have the old version", i+1)
		r.causeRefusal()
		r.requireRefusals()
		r.usePools()
		r.restart(i)
		r.awaitAllocations(l)
		if i == 1 {
			r.makeNewVersionLead(0)
			r.usePools()
			r.causeRefusal()
			r.requireRefusals()
			r.requireSameHash()
			r.awaitAllocations(l)
			for _, program := range []string{from.program(t), r.newer} {
				// downgrade a member, and upgrade it again
				r.nodes.Use(program)
				r.restart(i)
				r.awaitAllocations(l)
			}
		}
	}
	require.Eventually(t, func() bool { return r.level() == fsm.FeatureLevel }, patience, 50*time.Millisecond,
		"the feature level is not raised")
	r.causeRefusal()
	r.awaitAllocations(l)
	r.restart(0) // replays entries that only the new version supports
	r.causeRefusal()
	r.awaitAllocations(l)
	l.wait()
	require.NoError(t, l.failed)
	r.requireRefusals()

	again, err := allocate(t.Context(), r.client, "holder", 3)
	require.NoError(t, err)
	require.Equal(t, held.Keys, again.Keys, "the same keys and fencing token")
	require.Equal(t, held.Fence, again.Fence)
	r.requireOneDepositPerKey()
	r.usePools()
	r.requireDefaultPool()
}

// poolAnswers must not change during an upgrade.
type poolAnswers struct {
	offered []wire.DepositData
	shared  []string
	pauses  []wire.Pause
}

// createPools creates a pool with offered keys, a shared pool and a pause with the older version.
func (r *rolling) createPools() {
	t := r.t
	t.Helper()
	for name, spec := range map[string]wire.PoolSpec{"customer": externalPool(), "shared": sharedPool()} {
		_, err := r.client.Pool(name).Put(t.Context(), spec)
		require.NoError(t, err)
	}
	paused, err := r.client.Pause(t.Context(), wire.PauseRequest{
		Targets: wire.PauseTargets{Pools: []string{"customer"}},
		Reason:  "upgrade",
	})
	require.NoError(t, err)
	r.pools = &poolAnswers{
		offered: offer(t, r.client, firstBatch),
		shared:  signWithSharedKey(t, r.nodes),
		pauses:  paused.Pauses,
	}
}

// usePools requires that the pools of the older version are unchanged. It also adds commands about
// pools to the log, which members of both versions must decide alike.
func (r *rolling) usePools() {
	t := r.t
	t.Helper()
	require.Equal(t, r.pools.offered, offer(t, r.client, firstBatch))
	require.ElementsMatch(t, r.pools.shared, signWithSharedKey(t, r.nodes))

	name := fmt.Sprint("step-", len(r.refusals))
	offer(t, r.client, wire.OfferRequest{ID: name, Count: 1})
	_, err := r.client.Pool(name).Put(t.Context(), externalPool())
	require.NoError(t, err)
	targets := wire.PauseTargets{Pools: []string{name}}
	_, err = r.client.Pause(t.Context(), wire.PauseRequest{Targets: targets, Reason: "upgrade"})
	require.NoError(t, err)
	remaining, err := r.client.Resume(t.Context(), wire.ResumeRequest{Targets: targets})
	require.NoError(t, err)
	require.Equal(t, r.pools.pauses, remaining.Pauses)
	require.NoError(t, r.client.Pool(name).Delete(t.Context()))
}

// requireDefaultPool requires that a pool can be created, and that keys without a named pool are in
// the pool default.
func (r *rolling) requireDefaultPool() {
	r.t.Helper()
	spec := wire.PoolSpec{
		Namespaces:        []string{"upgrade"},
		Payer:             "external",
		WithdrawalAddress: local.WithdrawalAddress,
	}
	_, err := r.client.Pool("new").Put(r.t.Context(), spec)
	require.NoError(r.t, err)
	pools, err := r.client.Pools(r.t.Context())
	require.NoError(r.t, err)
	earlier := []string{"customer", "shared"}
	var names []string
	for _, pool := range pools[1:] {
		names = append(names, pool.Name)
	}
	require.ElementsMatch(r.t, append([]string{"new"}, earlier...), names)
	require.Equal(r.t, "default", pools[0].Name)
	require.GreaterOrEqual(r.t, pools[0].Keys["held"], int64(3))
	for k, err := range r.client.Keys(r.t.Context(), "") {
		require.NoError(r.t, err)
		require.True(r.t, k.Pool == "" || slices.Contains(earlier, k.Pool), "%s is in the pool %s", k.Pubkey, k.Pool)
	}
}

// causeRefusal sends a request that is refused twice. The second refusal gets no audit record of
// its own; the next record counts it.
func (r *rolling) causeRefusal() {
	r.t.Helper()
	pod := podWithoutKeys(len(r.refusals))
	r.refusals = append(r.refusals, "nothing-to-release pod=upgrade/"+pod)
	for range 2 {
		err := r.client.Release(r.t.Context(), client.ReleaseOptions{Namespace: "upgrade", Pod: pod, Fence: 1})
		// nil after a lost answer
		require.True(r.t, err == nil || client.IsType(err, client.TypeNotFound), "%v", err)
	}
}

// podWithoutKeys returns the name of a pod that never has keys.
func podWithoutKeys(i int) string { return fmt.Sprint("no-keys-", i) }

// requireRefusals requires that all nodes have the same audit records about refusals, with the
// texts of the feature level at that time. Their hashes cover all earlier records.
func (r *rolling) requireRefusals() {
	r.t.Helper()
	var first []wire.AuditRecord
	for _, api := range r.nodes.APIs() {
		var records []wire.AuditRecord
		require.Eventually(r.t, func() bool { // a follower may be late
			var page wire.AuditPage
			text, err := json.Marshal(get(r.t,
				api+"/v1/audit?consistency=stale&limit=1000&action=allocation.release", r.nodes.AdminToken()))
			if err != nil || json.Unmarshal(text, &page) != nil {
				return false
			}
			records = page.Records
			return slices.ContainsFunc(records, func(a wire.AuditRecord) bool {
				return a.Object == "upgrade/"+podWithoutKeys(len(r.refusals)-1)
			})
		}, patience, 50*time.Millisecond, "%s lacks records", api)
		for i, detail := range r.refusals {
			found := 0
			for _, a := range records {
				if a.Object == "upgrade/"+podWithoutKeys(i) {
					require.True(r.t, strings.HasSuffix(a.Detail, detail), "%s: %q, not %q", api, a.Detail, detail)
					found++
				}
			}
			require.NotZero(r.t, found, "%s has no record of %q", api, detail)
		}
		if first == nil {
			first = records
		}
		n := min(len(first), len(records)) // requests of the load can be refused meanwhile
		require.Equal(r.t, first[:n], records[:n], api)
	}
	out, err := r.nodes.Keysteward(r.t.Context(), "audit", "verify")
	require.NoError(r.t, err, out)
}

var checkpointsDone = regexp.MustCompile(`\nkeysteward_commands_total{kind="checkpoint",outcome="done"} (\d+)\n`)

// checkpoints returns the number of checkpoints that the running processes have proposed.
func (r *rolling) checkpoints() (n int) {
	r.t.Helper()
	for _, api := range r.nodes.APIs() {
		response, err := http.Get(api + "/metrics")
		require.NoError(r.t, err)
		text, err := io.ReadAll(response.Body)
		require.NoError(r.t, errors.Join(err, response.Body.Close()))
		if found := checkpointsDone.FindSubmatch(text); found != nil {
			done, err := strconv.Atoi(string(found[1]))
			require.NoError(r.t, err)
			n += done
		}
	}
	return n
}

// requireSameHash requires equal running hashes: after two more checkpoints, a member with another
// hash would have stopped.
func (r *rolling) requireSameHash() {
	r.t.Helper()
	want := r.checkpoints() + 2
	require.Eventually(r.t, func() bool { return r.checkpoints() >= want }, patience, time.Second,
		"members are not compared")
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	require.NoError(r.t, r.nodes.AwaitReady(ctx))
	for i := range members {
		how, ended := r.nodes.Ended(i)
		require.False(r.t, ended, "n%d: %s", i+1, how)
	}
}

// requireOneDepositPerKey runs keysteward deposits verify, and requires one deposit for each key.
func (r *rolling) requireOneDepositPerKey() {
	r.t.Helper()
	require.Eventually(r.t, func() bool {
		out, err := r.nodes.Keysteward(r.t.Context(), "deposits", "verify", "--execution-rpc", r.chain.RPC,
			"--deposit-contract", r.chain.DepositContract, "--fork-version", r.chain.ForkVersion, "--settle", "0s")
		if err != nil {
			r.t.Log(out)
		}
		return err == nil
	}, patience, time.Second, "deposits verify")
	seen := map[string]bool{}
	for d, err := range r.client.Deposits(r.t.Context(), "") {
		require.NoError(r.t, err)
		require.False(r.t, seen[d.Pubkey], d.Pubkey)
		seen[d.Pubkey] = true
	}
	require.GreaterOrEqual(r.t, len(seen), 6)
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	require.NoError(r.t, r.nodes.AwaitReady(ctx))
}
