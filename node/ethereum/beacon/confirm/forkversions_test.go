package confirm

import (
	"fmt"
	"maps"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/timetest"
)

var (
	fuluVersion  = [4]byte{7}
	gloasVersion = [4]byte{8}
)

// forkNode describes a beacon node with epochs of eight slots.
type forkNode struct {
	gloasEpoch, head    uint64
	syncing, hangs      bool
	optimistic, foreign bool
	// spec replaces constants of its configuration.
	spec map[string]any
}

func (f forkNode) apply(n *beacontest.Node) {
	n.Faults = beacontest.Faults{Syncing: f.syncing, Hangs: f.hangs, Optimistic: f.optimistic}
	n.HeadSlot = f.head
	n.Network = testNetwork
	if f.foreign {
		n.Network.ChainID++
	}
	n.SlotsPerEpoch = 8
	n.Spec = map[string]any{
		"FULU_FORK_EPOCH":    "0",
		"FULU_FORK_VERSION":  fmt.Sprintf("%#x", fuluVersion),
		"GLOAS_FORK_EPOCH":   strconv.FormatUint(f.gloasEpoch, 10),
		"GLOAS_FORK_VERSION": fmt.Sprintf("%#x", gloasVersion),
	}
	maps.Copy(n.Spec, f.spec)
}

// set changes the nodes, and returns the number of requests since the last call.
func (nodes beaconNodes) set(list ...forkNode) (requests int) {
	for i, n := range nodes {
		requests += len(n.Take(""))
		n.Set(list[i].apply)
	}
	return requests
}

func watchForks(t *testing.T, list ...forkNode) (*ForkVersions, beaconNodes) {
	t.Helper()
	nodes, cfg := newNodes(t, len(list))
	nodes.set(list...)
	f, err := NewForkVersions(cfg, time.Now(), time.Second, 8)
	require.NoError(t, err)
	var running sync.WaitGroup
	running.Go(func() { f.Run(t.Context()) })
	t.Cleanup(running.Wait)
	synctest.Wait()
	return f, nodes
}

var (
	afterFork  = forkNode{gloasEpoch: 10, head: 80}
	beforeFork = forkNode{gloasEpoch: 10, head: 79}
)

func TestFormerForkVersionIsRefusedOnlyWithoutDoubt(t *testing.T) {
	t.Parallel()
	hanging := forkNode{hangs: true}
	postponed := forkNode{gloasEpoch: 20, head: 80}
	with := func(name, value string) forkNode {
		return forkNode{gloasEpoch: 10, head: 80, spec: map[string]any{name: value}}
	}
	for name, tc := range map[string]struct {
		// steps has the states that the beacon nodes go through.
		steps   [][]forkNode
		refused bool
	}{
		"all have a block":              {[][]forkNode{{afterFork, afterFork}}, true},
		"one has never answered":        {[][]forkNode{{hanging, afterFork}}, true},
		"one is syncing":                {[][]forkNode{{{gloasEpoch: 10, syncing: true}, afterFork}}, true},
		"one went down before the fork": {[][]forkNode{{beforeFork, beforeFork}, {hanging, afterFork}}, true},
		"one learns of the fork":        {[][]forkNode{{afterFork, postponed}, {afterFork, afterFork}}, true},
		"none has a block":              {[][]forkNode{{beforeFork}}, false},
		"one lacks a block":             {[][]forkNode{{afterFork, beforeFork}}, false},
		"one has another epoch":         {[][]forkNode{{postponed, afterFork}}, false},
		"one has another version":       {[][]forkNode{{with("GLOAS_FORK_VERSION", "0x09000000"), afterFork}}, false},
		"one without the fork syncs": {
			[][]forkNode{{afterFork, {gloasEpoch: uint64(beaconapi.FarFuture), syncing: true}}},
			false,
		},
		"one disagreed and went down": {[][]forkNode{{afterFork, postponed}, {afterFork, hanging}}, false},
		"the fork is called off":      {[][]forkNode{{afterFork}, {postponed}}, false},
		"all went down":               {[][]forkNode{{afterFork}, {hanging}}, false},
		"the block is not verified":   {[][]forkNode{{{gloasEpoch: 10, head: 80, optimistic: true}}}, false},
		"another network":             {[][]forkNode{{{gloasEpoch: 10, head: 80, foreign: true}}}, false},
		"another length of epochs":    {[][]forkNode{{with("SLOTS_PER_EPOCH", "32")}}, false},
		"a malformed version":         {[][]forkNode{{with("GLOAS_FORK_VERSION", "0x08")}}, false},
		"the fork keeps the version":  {[][]forkNode{{with("GLOAS_FORK_VERSION", "0x07000000")}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				f, nodes := watchForks(t, tc.steps[0]...)
				for _, step := range tc.steps {
					nodes.set(step...)
					require.NoError(t, sleep.For(t.Context(), 5*time.Minute))
				}
				require.Equal(t, tc.refused, f.Check(t.Context(), fuluVersion, 10) != nil)
				require.Equal(t, tc.refused, f.enforcedEpoch() == 10)
				require.NoError(t, f.Check(t.Context(), fuluVersion, 9), "a message from before the fork")
				require.NoError(t, f.Check(t.Context(), gloasVersion, 9), "a version that comes early")
				require.NoError(t, f.Check(t.Context(), gloasVersion, 10))
				require.NoError(t, f.Check(t.Context(), [4]byte{0xf0}, 10), "an unknown version")
			})
		})
	}
}

func TestEachOfTwoCloseForksSupersedesItsPredecessor(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		heze := map[string]any{"HEZE_FORK_EPOCH": "11", "HEZE_FORK_VERSION": "0x09000000"}
		f, _ := watchForks(t, forkNode{gloasEpoch: 10, head: 88, spec: heze})
		require.NoError(t, sleep.For(t.Context(), 5*time.Minute))
		require.ErrorContains(t, f.Check(t.Context(), fuluVersion, 11), "Gloas began")
		require.ErrorContains(t, f.Check(t.Context(), gloasVersion, 11), "Heze began")
		require.NoError(t, f.Check(t.Context(), gloasVersion, 10))
		require.NoError(t, f.Check(t.Context(), [4]byte{9}, 11))
	})
}

func TestIzarEndsEveryForkVersion(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		izar := map[string]any{"IZAR_FORK_EPOCH": "11", "IZAR_FORK_VERSION": "0x0a000000"}
		f, _ := watchForks(t, forkNode{gloasEpoch: 10, head: 88, spec: izar})
		require.NoError(t, sleep.For(t.Context(), 5*time.Minute))
		for _, version := range [][4]byte{gloasVersion, {10}} {
			require.ErrorContains(t, f.Check(t.Context(), version, 11), "allocate --post-quantum")
		}
		require.NoError(t, f.Check(t.Context(), gloasVersion, 10))
	})
}

func TestForkVersionRefusalWaitsForEveryBeaconNode(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		f, _ := watchForks(t, afterFork, forkNode{hangs: true})
		require.NoError(t, f.Check(t.Context(), fuluVersion, 10))
	})
}

func TestFirstBlockOfAForkCountsAtOnce(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		f, nodes := watchForks(t, beforeFork, beforeFork)
		nodes.set(beforeFork, beforeFork)
		require.NoError(t, f.Check(t.Context(), gloasVersion, 10))
		require.Zero(t, nodes.set(beforeFork, beforeFork), "a right client waits for no beacon node")
		for range 100 {
			require.NoError(t, f.Check(t.Context(), fuluVersion, 10))
		}
		require.Equal(t, 2, nodes.set(afterFork, forkNode{hangs: true}), "requests share the answers")
		require.NoError(t, sleep.For(t.Context(), headCacheTTL))
		began := time.Now()
		for range 100 {
			require.ErrorIs(t, f.Check(t.Context(), fuluVersion, 10), ErrSuperseded)
		}
		require.Equal(t, headWait, time.Since(began), "a node that hangs is awaited once")
	})
}
