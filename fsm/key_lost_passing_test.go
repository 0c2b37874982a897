package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// withLosses starts a pod with n keys, of which some then exit. It returns the others.
func (f *fleet) withLosses(name string, n uint64, lost int) [][]byte {
	f.t.Helper()
	keys := f.running(name, n)
	f.retire(RetiredExited, keys[:lost]...)
	return keys[lost:]
}

func (f *fleet) hasNoKeyLeft(name string, n uint32) {
	f.t.Helper()
	require.NotNil(f.t, f.asks(name, n).NoneLeft)
}

var waysNotToPay = map[string]func(*fleet){
	"deposits off":       func(f *fleet) { f.adjust = func(c *fsmpb.AllocateToSigner) { c.PoolOnly = true } },
	"no funding account": func(f *fleet) { f.adjust = func(c *fsmpb.AllocateToSigner) { c.CannotPay = true } },
	"customer's pool":    func(f *fleet) { f.putPool("x", external) },
	"full pool":          func(f *fleet) { f.putPool("x", maxKeys(1)) },
}

func TestFreeKeyStandsInWhereTheClusterCannotPay(t *testing.T) {
	t.Parallel()
	for name, stopPaying := range waysNotToPay {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t)
			stopPaying(f)
			b := f.running("b", 1)
			a := f.withLosses("a", 4, 3)
			f.stops("b")
			f.stops("a")
			f.gets("a", 4, a...)
			a = append(a, f.addUnused(1)...)
			f.gets("a", 4, a...)
			require.Zero(t, f.lost("b"))

			f.pass(15)
			a = append(a, b...)
			f.gets("a", 4, a...)
			require.Equal(t, []int{1, 1}, []int{f.lost("a"), f.lost("b")})
			f.gets("a", 4, append(a, f.addUnused(2)[0])...)
			f.orders(0)
		})
	}
}

func TestPodWithLossesDoesNotWaitForAKeyThatAnotherHasTaken(t *testing.T) {
	t.Parallel()
	for name, stopPaying := range waysNotToPay {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t)
			stopPaying(f)
			a := f.withLosses("a", 4, 1)
			f.stops("a")
			f.gets("new", 1, a[0])
			f.gets("a", 4, a[1:]...)
			require.Equal(t, 1, f.lost("a"))
		})
	}
	t.Run("but for a key that it can buy", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		a := f.withLosses("a", 4, 1)
		f.stops("a")
		f.gets("new", 1, a[0])
		f.waits("a", 4)
		f.orders(1)
	})
	t.Run("but for a key that it has just ordered", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t, external)
		f.withLosses("a", 4, 1)
		require.EqualValues(t, 4, f.asks("a", 5).Request.GetKeys())
		f.ok(&fsmpb.ClearLostKeys{Namespace: "ns", Pod: "a", Pool: "x", Fence: f.View().Meta().GetFence()})
		f.waits("a", 4)
	})
}

func TestStandInsWhereTheClusterPays(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	b := f.running("b", 3)
	some := f.withLosses("some", 2, 1)
	f.withLosses("none", 2, 2)
	unused := f.addUnused(1)
	f.hasNoKeyLeft("none", 2)
	f.stops("b")
	f.gets("some", 2, some...)
	f.gets("none", 2, b[:2]...)
	f.gets("b", 3, b[2])
	f.gets("new", 1, unused...)
	f.orders(0)
}

func TestLossDoesNotPassToAPodThatHasGivenUpTheKey(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	b := f.running("b", 2)
	f.withLosses("a", 1, 1)
	f.stops("b")
	f.gets("b", 1, b[0])
	f.gets("a", 1, b[1])
	require.Equal(t, []int{0, 0}, []int{f.lost("a"), f.lost("b")})
}

func TestPodGetsNoStandInBesideAnotherUID(t *testing.T) {
	t.Parallel()
	t.Run("of its pool", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t, external)
		a := f.withLosses("a", 2, 1)
		f.addUnused(1)
		f.starts["a"]++
		f.waits("a", 2)
		require.Equal(t, a, f.keysOf("a"))
	})
	t.Run("of another pool", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t, external)
		f.withLosses("a", 1, 1)
		f.addUnused(1)
		f.pool = "y"
		f.running("a", 1)
		f.pool = "x"
		f.starts["a"]++
		f.hasNoKeyLeft("a", 1)
	})
}

func TestRenamedPodsTakeOverTheLosses(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	left := map[string][][]byte{"a": f.withLosses("a", 6, 5), "b": f.running("b", 6), "c": f.withLosses("c", 6, 2)}
	for _, suffix := range []string{"", "2"} {
		for _, name := range []string{"a", "b", "c"} {
			f.stops(name + suffix)
		}
		for _, name := range []string{"b", "c", "a"} {
			f.gets(name+suffix+"2", 6, left[name]...)
			f.gets(name+suffix+"2", 6, left[name]...)
			require.Nil(t, f.View().LostKeysOf(f.pod(name+suffix), f.View().Pool("x").GetId()))
		}
	}
	f.orders(0)
	f.waits("new", 3)
	f.orders(3)
}

func TestRenamedPodThatAsksEarlyBuysNoLostKey(t *testing.T) {
	t.Parallel()
	t.Run("before the release", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		a := f.withLosses("a", 6, 5)
		f.waits("renamed", 6)
		f.orders(6)
		f.stops("a")
		f.orders(0)
		f.gets("renamed", 6, a...)
	})
	quarantined := func(t *testing.T) (*fleet, [][]byte) {
		t.Helper()
		f := newFleet(t)
		keys := f.addUnused(6)
		f.asksForKeystores("a", 6)
		f.retire(RetiredExited, keys[:5]...)
		f.stops("a")
		r := f.asksForKeystores("renamed", 6).Request
		require.EqualValues(t, 60_000, f.View().DueFor(r))
		f.orders(0)
		return f, keys[5:]
	}
	t.Run("during the quarantine", func(t *testing.T) {
		t.Parallel()
		f, a := quarantined(t)
		f.pass(1)
		require.Equal(t, a, f.keysOf("renamed"))
		require.Equal(t, 5, f.lost("renamed"))
	})
	t.Run("unless the former name returns", func(t *testing.T) {
		t.Parallel()
		f, _ := quarantined(t)
		f.asksForKeystores("a", 6)
		f.orders(6)
	})
	t.Run("unless the count is cleared", func(t *testing.T) {
		t.Parallel()
		f, _ := quarantined(t)
		fence := f.View().LostKeysOf(f.pod("a"), f.View().Pool("x").GetId()).GetFence()
		f.ok(&fsmpb.ClearLostKeys{Namespace: "ns", Pod: "a", Pool: "x", Fence: fence})
		f.orders(5)
	})
}

func TestLossesPassOnlyAsFarAsKeysWouldBeBought(t *testing.T) {
	t.Parallel()
	t.Run("a smaller pod", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		keys := f.running("a", 6)
		f.retireByForce(keys[:4]...)
		f.stops("a")
		f.gets("small", 3, keys[4:]...)
		require.Equal(t, []int{3, 1}, []int{f.lost("a"), f.lost("small")})

		back := f.View().LostKeysOf(f.pod("small"), f.View().Pool("x").GetId()).GetPubkeys()[0]
		f.ok(f.unretirementOf(back))
		f.confirmKey(back)
		require.Equal(t, []int{3, 0}, []int{f.lost("a"), f.lost("small")}, "a key lowers one count")
		f.gets("small", 3, keys[4], keys[5], back)
		f.waits("a", 6)
		f.orders(3)
	})
	t.Run("imported keys", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		a := f.withLosses("a", 6, 5)
		f.stops("a")
		f.pass(15)
		f.gets("moving", 6, append(a, f.addUnused(5)...)...)
		require.Nil(t, f.lostKeys("moving"))
	})
	t.Run("keys that were imported for another pod", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		a := f.withLosses("a", 6, 5)
		imported := f.addUnused(5)
		f.stops("a")
		f.gets("renamed", 6, a...)
		f.gets("moving", 5, imported...)
	})
	t.Run("spare keys", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		f.pool = ""
		a := f.withLosses("a", 6, 5)
		f.addUnused(2)
		f.wantSpare(2)
		f.stops("a")
		f.pass(15)
		f.gets("renamed", 6, a...)
		f.orders(0)
	})
	t.Run("spare keys of another pool", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		f.wantSpare(2)
		a := f.withLosses("a", 2, 1)
		f.stops("a")
		f.pass(15)
		f.gets("moving", 2, append(a, f.addUnused(1)...)...)
	})
	t.Run("deposits off", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		a := f.withLosses("a", 6, 5)
		f.waits("large", 20)
		waysNotToPay["deposits off"](f)
		f.stops("a")
		f.refused(PoolShort, f.requestOf("a", 8))
		f.refused(PoolShort, f.requestOf("renamed", 7))
		f.gets("renamed", 6, a...)
	})
}

func TestNoLossPassesWithoutAKeyOfAReleasedPod(t *testing.T) {
	t.Parallel()
	t.Run("it has no key left", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		f.withLosses("a", 2, 2)
		f.waits("new", 2)
		f.orders(2)
	})
	t.Run("it waits in another pool", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		f.withLosses("a", 3, 2)
		f.stops("a")
		f.pool = "y"
		f.waits("a", 1)
		f.pool = "x"
		f.waits("new", 3)
	})
	t.Run("it has gone on in another pool", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		f.withLosses("a", 3, 2)
		f.stops("a")
		f.pool = "y"
		f.addUnused(1)
		f.asksForKeystores("a", 1)
		f.stops("a")
		f.pool = "x"
		f.waits("new", 3)
		f.orders(2)
	})
}

func TestDeletedPoolForgetsItsLosses(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	f.withLosses("a", 2, 2)
	f.ok(&fsmpb.DeletePool{Name: "x"})
	f.putPool("x")
	f.waits("a", 2)
	f.orders(2)
}

func TestReturningKeyLowersTheCountOnceItIsFree(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	keys := f.running("a", 3)
	f.retireByForce(keys[0])
	f.ok(f.unretirementOf(keys[0]))
	f.confirm(keys[0], 60_000)
	f.stops("a")
	f.gets("a", 3, keys[1:]...)
	f.waits("large", 20)
	f.pass(1)
	f.gets("a", 3, keys...)
}
