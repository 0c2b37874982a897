package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// fleet is a cluster whose pods use one pool through the remote signer. It checks the invariants
// after each step.
type fleet struct {
	*replica

	pool     string
	starts   map[string]int
	imported uint64
	// adjust changes each request.
	adjust func(*fsmpb.AllocateToSigner)
}

func newFleet(t *testing.T, options ...poolOption) *fleet {
	t.Helper()
	return newFleetAt(t, FeatureLevel, options...)
}

func newFleetAt(t *testing.T, level uint32, options ...poolOption) *fleet {
	t.Helper()
	f := &fleet{replica: newReplicaAt(t, level), pool: "x", starts: map[string]int{}}
	f.adjust = func(*fsmpb.AllocateToSigner) {}
	f.ok(&fsmpb.PutPool{Name: "x", Settings: poolSettings(1, options...)})
	f.ok(&fsmpb.PutPool{Name: "y", Settings: poolSettings(1)})
	f.generate(60)
	return f
}

// unconfirmed imports keys that await an operator.
func (f *fleet) unconfirmed(n uint64) [][]byte {
	f.t.Helper()
	keys := pubkeys(1<<20+f.imported, n)
	f.imported += n
	for _, key := range keys {
		f.importInto(f.pool, key)
	}
	return keys
}

func (f *fleet) addUnused(n uint64) [][]byte {
	f.t.Helper()
	keys := f.unconfirmed(n)
	for _, key := range keys {
		f.confirmKey(key)
	}
	return keys
}

// running starts a pod with newly imported keys.
func (f *fleet) running(name string, n uint64) [][]byte {
	f.t.Helper()
	keys := f.addUnused(n)
	f.gets(name, uint32(n), keys...)
	return keys
}

func (f *fleet) pod(name string) *fsmpb.Pod { return testPod(name, fmt.Sprint(name, f.starts[name])) }

func (f *fleet) requestOf(name string, n uint32) *fsmpb.AllocateToSigner {
	c := &fsmpb.AllocateToSigner{Pod: f.pod(name), Keys: n, Pool: f.pool}
	f.adjust(c)
	return c
}

func (f *fleet) asks(name string, n uint32) Allocated {
	f.t.Helper()
	got, _ := f.ok(f.requestOf(name, n)).(Allocated)
	require.NoError(f.t, f.View().Check())
	return got
}

// asksForKeystores is asks for a pod with keystores.
func (f *fleet) asksForKeystores(name string, n uint32) Allocated {
	f.t.Helper()
	got, _ := f.ok(&fsmpb.Allocate{Pod: f.pod(name), Keys: n, Pool: f.pool}).(Allocated)
	require.NoError(f.t, f.View().Check())
	return got
}

// gets requires that a request for n keys is granted at once with these.
func (f *fleet) gets(name string, n uint32, keys ...[]byte) {
	f.t.Helper()
	got := f.asks(name, n)
	require.Nil(f.t, got.Request, "%s waits", name)
	require.ElementsMatch(f.t, keys, got.Allocation.GetKeys(), name)
	require.Equal(f.t, int(n), len(keys)+int(got.Lost+got.Unbought), "every client checks this")
}

func (f *fleet) waits(name string, n uint32) {
	f.t.Helper()
	require.NotNil(f.t, f.asks(name, n).Request, "%s does not wait", name)
}

// stops releases a pod. Its next request has a new UID.
func (f *fleet) stops(name string) {
	f.t.Helper()
	f.free(name, proof(), 60_000)
	f.starts[name]++
	require.NoError(f.t, f.View().Check())
}

func (f *fleet) lost(name string) int {
	return int(f.View().LostKeysOf(f.pod(name), f.View().Pool(f.pool).GetId()).GetCount())
}

// orders requires the number of deposits that are planned.
func (f *fleet) orders(n int) {
	f.t.Helper()
	require.Len(f.t, f.toSign(), n)
}

func (f *fleet) setStatus(code string) { f.ok(&fsmpb.SetDepositStatus{Code: code}) }

func TestPodThatReturnsGetsItsKeysBesideAWaitingRequest(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	a, b := f.running("a", 2), f.running("b", 2)
	f.waits("large", 20)
	f.orders(20)
	f.stops("a")
	f.stops("b")
	f.orders(16)
	open, kept := f.View().FormerKeysFor(f.View().Request("ns", "large"))
	require.Equal(t, []int{4, 0}, []int{open, kept})
	f.gets("b", 2, b...)
	f.gets("renamed", 2, a...)
	f.orders(20)

	f.stops("b")
	require.Len(t, f.payPools(), 18)
	require.Subset(t, f.keysOf("large"), b, "keys that no pod took back are recycled")
}

func TestStalledRequestTakesNoRecentKey(t *testing.T) {
	t.Parallel()
	for name, stall := range map[string]func(*fleet){
		"daily limit": func(f *fleet) { f.setStatus("daily-limit") },
		"import":      func(f *fleet) { f.unconfirmed(2) },
		"import in quarantine": func(f *fleet) {
			key := f.unconfirmed(1)[0]
			f.confirm(key, 1<<40)
		},
		"customer's deposit": func(f *fleet) { f.putPool("x", external) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t)
			a, b := f.running("a", 2), f.running("b", 2)
			stall(f)
			f.waits("small", 2)
			f.stops("a")
			f.orders(0)
			f.setStatus("") // Nothing is left to pay.
			f.gets("a", 2, a...)
			f.stops("b")
			f.gets("renamed", 2, b...)

			f.stops("a")
			f.pass(14)
			r := f.asks("small", 2).Request
			open, kept := f.View().FormerKeysFor(r)
			require.Equal(t, []int{0, 2}, []int{open, kept})
			require.Equal(t, f.View().Meta().GetClusterTimeMs()+60_000, f.View().DueFor(r))
			f.pass(1)
			require.ElementsMatch(t, a, f.keysOf("small"))
		})
	}
}

func TestRequestThatIsBeingPaidTakesRecentKeys(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	a := f.running("a", 2)
	f.waits("renamed", 2)
	f.stops("a")
	require.ElementsMatch(t, a, f.keysOf("renamed"))
	f.orders(0)
}

func TestFormerKeysReplaceTheDepositsOfTheRequestThatTheyComplete(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	a, b := f.running("a", 2), f.running("b", 2)
	f.waits("large", 20)
	for _, name := range []string{"signed", "second", "first"} {
		f.waits(name, 2)
	}
	f.signPlanned(f.View().Request("ns", "signed").GetReserved()[0])
	f.stops("a")
	require.ElementsMatch(t, a, f.keysOf("second"))
	f.stops("b")
	require.ElementsMatch(t, b, f.keysOf("first"))
	f.orders(21)
}

func TestOnlyANewPodPrefersRecentToUnusedKeys(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	held, former := f.running("held", 1), f.running("former", 1)
	idle, recent := f.running("idle", 1), f.running("recent", 1)
	f.stops("idle")
	f.pass(15)
	f.stops("recent")
	unused := f.addUnused(3)
	f.gets("held", 3, held[0], idle[0], unused[0])
	f.stops("former")
	f.gets("former", 2, former[0], unused[1])
	f.gets("renamed", 1, recent...)
}

func TestNewPodTakesTheKeysOfOnePodAndRecentOnesLast(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	recent, older, newer := f.running("a", 2), f.running("c", 2), f.running("b", 2)
	f.stops("b")
	f.stops("c")
	f.pass(15)
	f.stops("a")
	f.gets("first", 2, older...)
	f.gets("second", 3, newer[0], newer[1], recent[0])
}

func TestPausedFormerKey(t *testing.T) {
	t.Parallel()
	paused := func(t *testing.T) (*fleet, [][]byte) {
		t.Helper()
		f := newFleet(t)
		keys := f.running("a", 2)
		f.pauseFor(KeyTarget(keys[0]))
		f.stops("a")
		return f, keys
	}
	t.Run("returns to its pod", func(t *testing.T) {
		t.Parallel()
		f, keys := paused(t)
		f.waits("large", 5)
		f.gets("a", 2, keys...)
	})
	t.Run("completes another pod of the remote signer", func(t *testing.T) {
		t.Parallel()
		f, keys := paused(t)
		f.gets("renamed", 2, keys...)
	})
	t.Run("becomes no keystore", func(t *testing.T) {
		t.Parallel()
		for _, name := range []string{"a", "renamed"} {
			f, _ := paused(t)
			require.NotNil(t, f.asksForKeystores(name, 2).Request)
			f.orders(0)
		}
	})
}

func TestPausedUnusedKeyCompletesARequestWithFormerKeys(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	paused := f.running("paused", 1)
	f.pauseFor(KeyTarget(paused[0]))
	a, unused := f.running("a", 1), f.addUnused(2)
	f.pauseFor(KeyTarget(unused[0]), KeyTarget(unused[1]))
	f.stops("paused")
	f.stops("a")
	f.gets("new", 2, a[0], unused[0])
}

func TestBlockedRequestGetsNoFormerKey(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	a := f.running("a", 1)
	f.running("b", 2)
	f.starts["a"]++
	f.waits("a", 2)
	f.stops("b")
	require.Equal(t, a, f.keysOf("a"))
	open, _ := f.View().FormerKeysFor(f.View().Request("ns", "a"))
	require.Zero(t, open)
}

func TestWaitingPodReservesItsOwnKeys(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	a := f.running("a", 2)
	f.waits("older", 5)
	f.stops("a")
	require.Subset(t, f.asks("a", 3).Request.GetReserved(), a)
	f.waits("new", 1)
}

func TestUpgradeReturnsReservedKeysToTheirPods(t *testing.T) {
	t.Parallel()
	f := newFleetAt(t, DefaultsLevel)
	a, b := f.running("a", 3), f.running("b", 2)
	f.retire(RetiredExited, a[0])
	f.stops("b")
	f.waits("b", 6)
	f.waits("large", 20)
	f.stops("a")
	f.waits("a", 3)
	f.orders(24)
	signed := f.View().Request("ns", "large").GetReserved()[0]
	f.signPlanned(signed)

	f.pool = "y"
	gone := f.running("c", 1)
	f.retire(RetiredExited, gone...)
	f.ok(&fsmpb.DeletePool{Name: "y"})

	f.ok(&fsmpb.RaiseFeatureLevel{Level: ReturnLevel})
	f.putPool("y")
	require.Zero(t, f.lost("c"))
	f.pool = "x"
	require.ElementsMatch(t, a[1:], f.keysOf("a"))
	require.Subset(t, f.View().Request("ns", "b").GetReserved(), b)
	f.gets("a", 3, a[1:]...)
	require.Contains(t, f.View().Request("ns", "large").GetReserved(), signed)
	f.orders(23)
}

func TestOldestRequestGetsAnyFreeKeyAtDefaultsLevel(t *testing.T) {
	t.Parallel()
	f := newFleetAt(t, DefaultsLevel)
	keys := f.running("a", 2)
	f.retireByForce(keys[0])
	f.waits("older", 100)
	f.waits("a", 3)
	f.ok(f.unretirementOf(keys[0]))
	f.confirmKey(keys[0])
	require.Equal(t, "ns/older", f.View().Key(keys[0]).GetReservedBy())

	f = newFleetAt(t, DefaultsLevel)
	f.withLosses("a", 2, 1)
	f.stops("a")
	f.waits("renamed", 2)
}
