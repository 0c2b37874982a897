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
			f.orders(1)
			f.withdraw("larger")
			f.gets("renamed", 6, a...)
			f.orders(0)
		}
	})
}

func TestKeystoresWaitForThePauseOfTheSurvivingKey(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	f.pauseFor(KeyTarget(f.withLosses("a", 6, 5)[0]))
	f.stops("a")
	f.asksForKeystores("renamed", 3)
	f.orders(0)
	require.NotNil(t, f.View().AwaitedPause(f.View().Pool("x").GetId()))
}

const (
	oldWeb = "web-5d8f7c9b64-x7k2q"
	newWeb = "web-5d8f7c9b64-m4tzp"
)

func TestRenamedPodWaitsForItsPredecessorInsteadOfTakingOtherLosses(t *testing.T) {
	t.Parallel()
	// besideLosses has a released pod with losses, and a healthy one with keystores.
	besideLosses := func(t *testing.T, healthy string, minutes int) (f *fleet, survivor, keys [][]byte) {
		t.Helper()
		f = newFleet(t)
		survivor = f.withLosses("api", 6, 5)
		keys = f.addUnused(6)
		f.asksForKeystores(healthy, 6)
		f.stops("api")
		f.pass(minutes)
		return f, survivor, keys
	}
	t.Run("in quarantine", func(t *testing.T) {
		t.Parallel()
		f, _, keys := besideLosses(t, "web", 15)
		f.stops("web")
		f.waits("renamed", 6)
		f.pass(1)
		require.Equal(t, keys, f.keysOf("renamed"))
	})
	t.Run("a sibling in a long quarantine", func(t *testing.T) {
		t.Parallel()
		f, _, keys := besideLosses(t, oldWeb, 0)
		f.free(oldWeb, proof(), 10*60_000)
		f.waits(newWeb, 6)
		f.pass(10)
		require.Equal(t, keys, f.keysOf(newWeb))
	})
	t.Run("a sibling that still runs", func(t *testing.T) {
		t.Parallel()
		f, survivor, _ := besideLosses(t, oldWeb, 0)
		f.waits(newWeb, 6)
		f.pass(4)
		require.Empty(t, f.keysOf(newWeb))
		f.pass(1)
		require.Equal(t, survivor, f.keysOf(newWeb))
	})
	for name, ask := range map[string]func(*fleet) string{
		"not if that pod was just released": func(f *fleet) string {
			f.stops(oldWeb)
			return "renamed"
		},
		"not for another Deployment": func(f *fleet) string {
			f.free(oldWeb, proof(), 0)
			f.asksForKeystores("web-other-5d8f7c9b64-x7k2q", 6)
			return newWeb
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t)
			survivor := f.withLosses("api", 6, 5)
			f.addUnused(6)
			f.asksForKeystores(oldWeb, 6)
			pod := ask(f)
			f.stops("api")
			f.gets(pod, 6, survivor...)
		})
	}
	t.Run("not for a sibling in another pool", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		f.pool = "y"
		f.running(oldWeb, 1)
		f.pool = "x"
		survivor := f.withLosses("api", 2, 1)
		f.stops("api")
		f.gets(newWeb, 2, survivor...)
	})
	t.Run("not beside healthy keys or a released sibling", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		f.running("web-5d8f7c9b64-bbbbb", 1)
		keys := append(f.withLosses(oldWeb, 2, 1), f.running("healthy", 1)...)
		f.stops(oldWeb)
		f.stops("healthy")
		f.gets(newWeb, 3, keys...)
	})
}

func TestKeyThatAPodGaveUpIsNoLossForItsSuccessor(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	keys := f.running("a", 4)
	f.stops("a")
	f.gets("a", 2, keys[:2]...)
	f.starts["a"]++
	f.waits("a", 4)
	f.gets("other", 2, keys[2:]...)
	require.Zero(t, f.lost("a"))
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
