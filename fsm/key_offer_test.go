package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestRenamedPodFindsItsPredecessor(t *testing.T) {
	t.Parallel()
	t.Run("beside a pod with losses", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		f.withLosses("old", 6, 5)
		healthy := f.running("web", 6)
		f.stops("old")
		f.stops("web")
		f.gets("renamed", 6, healthy...)
	})
	t.Run("by its size", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		big, small := f.withLosses("big", 6, 1), f.withLosses("small", 3, 2)
		f.stops("big")
		f.stops("small")
		f.gets("small2", 3, small...)
		f.gets("big2", 6, big...)
	})
	t.Run("by its name", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		f.running("other", 2)
		web := f.withLosses("web-5d8f7c9b64-x7k2q", 2, 1)
		f.stops("other")
		f.stops("web-5d8f7c9b64-x7k2q")
		f.gets("web-7c9b645d8f-m4tzp", 2, web...)
	})
	t.Run("whose keys are paused", func(t *testing.T) {
		t.Parallel()
		for _, paused := range []int{1, 2} {
			f := newFleet(t)
			a := f.withLosses("a", 6, 4)
			for _, key := range a[:paused] {
				f.pauseFor(KeyTarget(key))
			}
			f.stops("a")
			require.NotNil(t, f.asksForKeystores("keystores", 20).Request)
			open, _ := f.View().FormerKeysFor(f.View().Request("ns", "keystores"))
			require.Equal(t, 5*(2-paused), open)
			f.withdraw("keystores")
			f.waits("larger", 7)
			f.withdraw("larger")
			f.gets("renamed", 6, a...)
			f.orders(0)
		}
	})
}

func TestPodWithOwnKeysLooksForNoPredecessor(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	a, idle := f.running("a", 1), f.running("idle", 3)
	f.running("restarting", 2)
	f.stops("idle")
	f.pass(15)
	f.stops("restarting")
	f.gets("a", 3, a[0], idle[0], idle[1])
}

func TestFormerKeysPrecedeUnusedOnes(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	keys := append(f.running("a", 1), f.running("b", 1)...)
	f.stops("a")
	f.stops("b")
	f.pass(15)
	f.addUnused(1)
	f.gets("new", 2, keys...)
}

func TestReplacementOfAnEvictedPodGetsItsKeysAtOnce(t *testing.T) {
	t.Parallel()
	f := newFleet(t, external)
	keys := f.running("web-5d8f7c9b64-x7k2q", 2)
	f.waits("api-5d8f7c9b64-m4tzp", 2)
	f.waits("web-5d8f7c9b64-m4tzp", 2)
	f.stops("web-5d8f7c9b64-x7k2q")
	require.Equal(t, keys, f.keysOf("web-5d8f7c9b64-m4tzp"))
}

func TestSiblingsAreKnownByTheirNames(t *testing.T) {
	t.Parallel()
	for name, deployment := range map[string]string{
		"web-5d8f7c9b64-x7k2q": "web", "my-web-5d8f7c-x7k2q": "my-web",
		"web-0": "", "web-x7k2q": "", "web-5d8f7c9b64-mover": "", "web-5d8f7c9b64-x7k2": "",
		"web-5d8f7c9b64-x7k2qq": "", "5d8f7c9b64-x7k2q": "", "x7k2q": "",
	} {
		require.Equal(t, deployment, deploymentOf(name), name)
	}
	const name = "web-5d8f7c9b64-x7k2q"
	require.False(t, areSiblings(&fsmpb.Pod{Namespace: "a", Name: name}, &fsmpb.Pod{Namespace: "b", Name: name}))
}

func TestPodsOfOneNameInTwoNamespacesAreDifferent(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	f.pool = ""
	keys := f.running("a", 1)
	f.stops("a")
	f.adjust = func(c *fsmpb.AllocateToSigner) { c.Pod.Namespace = "other" }
	f.gets("a", 1, keys...)
}

func TestReturnedKeyThatAnotherPodTakesIsLostAgain(t *testing.T) {
	t.Parallel()
	for level, lost := range map[uint32]int{DefaultsLevel: 0, ReturnLevel: 1} {
		f := newFleetAt(t, level)
		keys := f.running("a", 4)
		f.retireByForce(keys[0])
		f.ok(f.unretirementOf(keys[0]))
		f.confirmKey(keys[0])
		waysNotToPay["deposits off"](f)
		f.gets("other", 1, keys[0])
		require.Equal(t, lost, f.lost("a"))
	}

	f := newFleet(t)
	keys := f.running("a", 3)
	f.retireByForce(keys[:2]...)
	for _, key := range keys[:2] {
		f.ok(f.unretirementOf(key))
		f.confirmKey(key)
	}
	f.retire(RetiredExited, keys[2])
	f.gets("a", 2, keys[:2]...)
}
