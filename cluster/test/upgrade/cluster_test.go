//go:build integration

package upgrade

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/test/programs"
)

// release is a version whose data this one must open.
type release struct {
	commit string
	level  int // its highest feature level
	// ports are the first digits of the ports in its data. They are outside the ranges that other
	// tests (cluster/local) and operating systems choose from.
	ports string
}

var releases = []release{
	{"df348246a76814e2671d210e84f63735dcb2a44f", 1, "193"},
	{"2d4149089f3d23be603b0a9edb2348e309322984", 4, "194"},
	{"9b7ab5f54d799660966e1cce5a6ad76f7bf8961f", 5, "195"},
	{"7522602779675fa61cab9948a35ed82748521b15", 6, "196"},
	{"9ee6356034038794bce9f02a5993548ea654364a", 7, "197"},
	{"b2fd4dd47b9fbf6db1d33b12a6acec2a61b7ad14", 8, "198"},
	{"c203c9f7033926cd3d99b5d6294f50cd760b978b", 9, "199"},
	{"8f7866e11dace1eccae53d963fd50b649309037f", 10, "192"},
	{"b463bd9e19bacd30680f764e1fdd726f583936b9", 11, "191"},
	{"0e37afa79ef858c96534fcd8cd0d3254877c9274", 12, "190"},
	{"a4fc60b5a764c9e1607f25df76f901465977b8c7", 13, "189"},
	{"d625bb8e8c0c4734c9b0c13fb8916d27827d0da9", 14, "188"},
}

func (r release) name() string { return r.commit[:7] }

func (r release) file(name string) string { return filepath.Join("testdata", r.name(), name) }

func (r release) hasSigner() bool { return r.level >= 3 }

func (r release) hasPools() bool { return r.level >= 5 }

func (r release) carriesBlocks() bool { return r.level >= 7 }

func (r release) holdsPayments() bool { return r.level >= 8 }

func (r release) keepsRevocations() bool { return r.level >= 9 }

func (r release) keepsKeyHistories() bool { return r.level >= 10 }

func (r release) knowsGenesis() bool { return r.level >= 11 }

func (r release) recordsJustified() bool { return r.level >= 12 }

func (r release) erasesKeys() bool { return r.level >= 13 }

func (r release) countsLosses() bool { return r.level >= 14 }

func forEachRelease(t *testing.T, test func(*testing.T, release)) {
	t.Helper()
	forEach(t, releases, test)
}

var allReleases = flag.Bool("all-releases", false,
	"run the programs of all releases, not only of the first and the last two")

// releasesToRun returns the releases whose programs are built and run. The data of all releases is
// always opened.
func releasesToRun() []release {
	if *allReleases {
		return releases
	}
	return slices.Concat(releases[:1], releases[len(releases)-2:])
}

func forEach(t *testing.T, some []release, test func(*testing.T, release)) {
	t.Helper()
	for _, r := range some {
		t.Run(r.name(), func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// Files that a release wrote; see README.md in testdata.
const (
	foldersFile  = "folders.tar.zst"
	answersFile  = "answers.json"
	restoredFile = "restored.json"
	backupFile   = "keysteward.backup"
)

const (
	members  = 3
	patience = 2 * time.Minute // enough for a busy machine
	// searchTime limits the search for deposits, which derives thousands of keys for each restore
	// in a cluster's past.
	searchTime = 10 * time.Minute
)

// cluster is a cluster of real processes, whose data another version may have written.
type cluster struct {
	t      *testing.T
	from   release
	dir    string
	nodes  *local.Nodes
	chain  *devchain.Chain
	client *client.Client
	// flags are added to those of every node.
	flags []string
}

// openCluster prepares nodes with the ports that the folder's members use. It waits while another
// run of the test uses these ports.
func openCluster(t *testing.T, from release, dir, program string) *cluster {
	t.Helper()
	c := &cluster{t: t, from: from, dir: dir}
	require.Eventually(t, func() bool {
		var err error
		c.nodes, err = local.OpenNodes(t.Context(),
			local.NodesOptions{Dir: dir, Keysteward: program, Count: members, WithoutSigner: !from.hasSigner()})
		if !errors.Is(err, local.ErrPort) {
			require.NoError(t, err)
		}
		return err == nil
	}, patience, 100*time.Millisecond, "the Raft ports are in use")
	t.Cleanup(func() {
		if t.Failed() {
			for i := range members {
				t.Log(c.nodes.LogTail(fmt.Sprint("n", i+1)))
			}
		}
		require.NoError(t, c.nodes.Close())
	})
	return c
}

// startChain continues the folder's chain.
func (c *cluster) startChain() {
	t := c.t
	t.Helper()
	config := devchain.Config{
		Dir:     filepath.Join(c.dir, "chain"),
		RPCAddr: c.nodes.ChainAddress(),
		Funded:  c.nodes.FundedAddress(),
		Period:  200 * time.Millisecond,
	}
	if c.from.hasPools() {
		config.Faucet = customerAccount()
	}
	// Processes that another test is just starting can still hold the port after that test closed
	// it.
	require.Eventually(t, func() bool {
		var err error
		c.chain, err = devchain.Start(t.Context(), config)
		if !errors.Is(err, syscall.EADDRINUSE) {
			require.NoError(t, err)
		}
		return err == nil
	}, patience, 100*time.Millisecond, "the chain's port is in use")
	t.Cleanup(func() { require.NoError(t, c.chain.Close()) })
}

// start starts the nodes that do not run yet, and returns when all are ready.
func (c *cluster) start(env ...string) {
	c.t.Helper()
	c.configure()
	require.NoError(c.t, c.nodes.Start(c.t.Context(), c.nodes.Chain(), c.nodes.Flags, env))
	c.client = c.clientWith(c.nodes.AdminToken())
}

// configure sets the chain and the flags of the nodes that start from now on.
func (c *cluster) configure() {
	c.t.Helper()
	passphrase := filepath.Join(c.dir, "passphrase")
	if _, err := os.Stat(passphrase); err != nil {
		require.NoError(c.t, os.WriteFile(passphrase, []byte("correct horse battery staple, twice over\n"), 0o600))
	}
	flags := []string{"--witness", "operator", "--lease-duration", "8760h", "--seal", "passphrase:" + passphrase}
	flags = append(flags, c.flags...)
	chain := local.ClusterChain{
		RPC: c.chain.RPC(), ChainID: c.chain.ChainID(), DepositContract: c.chain.DepositContract().Hex(),
		ForkVersion: fmt.Sprintf("0x%x", devchain.ForkVersion), FundedAddress: c.nodes.FundedAddress().Hex(),
	}
	c.nodes.UseChain(chain)
	c.nodes.Flags = func(int) []string { return flags }
}

func (c *cluster) clientWith(tokenFile string) *client.Client {
	c.t.Helper()
	created, err := client.New(client.Config{
		Servers: c.nodes.APIs(), TokenFile: tokenFile, RetryFor: patience, RequestTimeout: 10 * time.Second,
	})
	require.NoError(c.t, err)
	c.t.Cleanup(created.Close)
	return created
}

// must runs a client command as an admin, and requires its success.
func (c *cluster) must(name string, args ...string) string {
	c.t.Helper()
	out, err := c.nodes.Keysteward(c.t.Context(), name, args...)
	require.NoError(c.t, err, "%s %v: %s", name, args, out)
	return out
}

func (c *cluster) await(what string, done func() bool) {
	c.t.Helper()
	require.Eventually(c.t, done, patience, 100*time.Millisecond, what)
}

// confirmRestore confirms a restore once the chain was searched.
func (c *cluster) confirmRestore(flags ...string) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		restore, err := c.client.Restore(c.t.Context())
		return err == nil && restore.Open && len(restore.Missing) == 0
	}, searchTime, 250*time.Millisecond, "the restore cannot be confirmed")
	c.must("restore", append([]string{"confirm", "--validators-stopped"}, flags...)...)
}

// allocate repeats the request until the pod has its keys.
func allocate(ctx context.Context, c *client.Client, pod string, n int64) (*wire.Allocation, error) {
	for {
		a, _, err := c.Allocate(ctx,
			wire.AllocationRequest{Namespace: "upgrade", Pod: pod, PodUID: pod + "-uid", Keys: n}, time.Second)
		if err != nil || a != nil {
			return a, err
		}
	}
}

// allocateRemote gives a pod one key with the remote signer, and returns the key and the pod's
// client.
func allocateRemote(t *testing.T, nodes *local.Nodes, c *client.Client, pod string) (string, *duties.Client) {
	t.Helper()
	a, err := c.AllocateToSigner(t.Context(),
		client.AllocateOptions{Namespace: "upgrade", Pod: pod, PodUID: pod + "-uid", Keys: 1}, nil)
	require.NoError(t, err)
	return a.Keys[0], signerOf(t, nodes, pod)
}

// signerOf returns a pod's client of the remote signer.
func signerOf(t *testing.T, nodes *local.Nodes, pod string) *duties.Client {
	t.Helper()
	token, err := os.ReadFile(nodes.AdminToken())
	require.NoError(t, err)
	signer := duties.New(nodes.Signers(), signerUser(pod), strings.TrimSpace(string(token)), nil)
	t.Cleanup(signer.Close)
	return signer
}

func signerUser(pod string) string { return "upgrade/" + pod + "/" + pod + "-uid" }

// signedSlot is the slot of the block and the attestation in the recorded data.
const signedSlot = 1000

// program builds the release; with the argument failpoints, it has failpoints.
func (r release) program(t *testing.T, args ...string) (path string) {
	t.Helper()
	return programs.Released(t, r.commit, args...)
}
