package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// acceptFewer makes the requests those of a leader whose deposits wait for the Izar fork.
func (f *fleet) acceptFewer() {
	f.setStatus("before-izar")
	f.adjust = func(c *fsmpb.AllocateToSigner) { c.CannotPay, c.AcceptsFewer = true, true }
}

func (f *fleet) outlook(name string, n uint32) AllocationOutlook {
	return f.View().ForeseeAllocation(fsmpb.NewCommand(f.requestOf(name, n)))
}

func TestPodWithOwnKeysStartsWithFewer(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	a, idle := f.running("a", 2), f.withLosses("idle", 3, 2)
	f.running("restarting", 2)
	f.stops("idle")
	f.pass(15)
	f.acceptFewer()
	f.stops("restarting")
	f.unconfirmed(20)
	a = append(append(a, idle...), f.addUnused(1)...)
	f.gets("a", 9, a...)
	f.stops("a")
	f.gets("a", 9, a...)

	f.starts["a"]++
	require.EqualValues(t, len(a), f.asks("a", 9).Request.GetKeys(), "it takes over all keys of its predecessor")
	require.True(t, f.outlook("a", 9).IsPending)
}

func TestShortStartKeepsTheCount(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	a := f.withLosses("a", 4, 1)
	f.acceptFewer()
	f.stops("a")
	f.gets("new", 1, a[0])
	f.gets("a", 4, a[1:]...)
	f.adjust = func(*fsmpb.AllocateToSigner) {}
	f.waits("a", 4)
	f.orders(1)
}

func TestRequestFromBeforeTheWaitStartsWithItsPaidKeys(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	a := f.running("a", 2)
	f.stops("a")
	a = append(a, f.addUnused(1)...)
	f.waits("a", 6)
	f.acceptFewer()
	require.Equal(t, AllocationOutlook{Keys: 3, IsLower: true}, f.outlook("a", 6))
	f.gets("a", 6, a...)
	f.orders(0)
}

func TestNewPodWaitsBeforeItStartsWithFewer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before  func(*fleet) [][]byte
		minutes int
	}{
		"for a predecessor": {func(*fleet) [][]byte { return nil }, 5},
		"not for its predecessor's window": {func(f *fleet) [][]byte {
			defer f.stops("a")
			return f.running("a", 1)
		}, 5},
		"not for an operator": {func(f *fleet) [][]byte {
			defer f.stops("a")
			defer f.unconfirmed(2)
			return f.running("a", 1)
		}, 5},
		"not for too few imports": {func(f *fleet) [][]byte {
			f.unconfirmed(2)
			return nil
		}, 5},
		"not for a pause": {func(f *fleet) [][]byte {
			for _, key := range f.running("a", 1) {
				f.pauseFor(KeyTarget(key))
			}
			f.stops("a")
			f.pass(15)
			return nil
		}, 5},
		"for a quarantine": {func(f *fleet) [][]byte {
			keys := f.unconfirmed(1)
			f.confirm(keys[0], 10*60_000)
			return keys
		}, 10},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t)
			f.pass(6)
			f.acceptFewer()
			keys := append(c.before(f), f.addUnused(1)...)
			f.waits("new", 4)
			f.pass(c.minutes - 1)
			require.True(t, f.outlook("new", 4).IsPending)
			f.pass(1)
			require.False(t, f.outlook("new", 4).IsPending)
			f.gets("new", 4, keys...)
		})
	}
	t.Run("for keys that are kept", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		keys := append(f.running("a", 1), f.addUnused(1)...)
		f.acceptFewer()
		f.waits("new", 4)
		f.stops("a")
		f.pass(14)
		require.True(t, f.outlook("new", 4).IsPending)
		f.pass(1)
		f.gets("new", 4, keys...)
	})
	t.Run("for its import, unless it replaces a pod", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		keys := f.running(oldWeb, 1)
		f.acceptFewer()
		f.stops(oldWeb)
		f.pass(15)
		f.unconfirmed(9)
		f.waits("moving", 10)
		f.waits(newWeb, 10)
		f.pass(6)
		require.True(t, f.outlook("moving", 10).IsPending)
		f.gets(newWeb, 10, keys...)
	})
	t.Run("for any key", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		f.acceptFewer()
		f.waits("new", 4)
		f.pass(6)
		f.waits("new", 4)
	})
	t.Run("in each pool", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		f.acceptFewer()
		f.addUnused(1)
		f.waits("new", 4)
		f.pass(6)
		f.pool = "y"
		f.starts["new"]++
		require.Zero(t, f.asks("new", 4).Unbought)
	})
}

func TestOutlookOfARequest(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	f.withLosses("a", 3, 1)
	require.Equal(t, AllocationOutlook{Keys: 2, Held: f.View().Allocation("ns", "a")}, f.outlook("a", 3))
	require.Equal(t, AllocationOutlook{Keys: 4}, f.outlook("a", 5))
	f.waits("a", 5)
	require.Equal(t, AllocationOutlook{Keys: 4, IsPending: true}, f.outlook("a", 5))
	require.Equal(t, AllocationOutlook{Keys: 2, IsLower: true}, f.outlook("a", 3))

	isPending := func(c *fsmpb.Allocate) bool { return f.View().ForeseeAllocation(fsmpb.NewCommand(c)).IsPending }
	require.False(t, isPending(&fsmpb.Allocate{Pod: f.pod("a"), Keys: 5, Pool: "x"}), "keystores")
	f.starts["a"]++
	require.Equal(t, AllocationOutlook{Keys: 4}, f.outlook("a", 5))
	f.asksForKeystores("a", 5)
	require.True(t, isPending(&fsmpb.Allocate{Pod: f.pod("a"), Keys: 5, Pool: "x"}))
	require.False(t, isPending(&fsmpb.Allocate{Pod: f.pod("a"), Keys: 4, Pool: "y"}))
	require.False(t, isPending(&fsmpb.Allocate{Pod: f.pod("a"), Keys: 5, Pool: "x", SlashingProtection: true}))
	f.asksForKeystores("b", 1)
	require.True(t, isPending(&fsmpb.Allocate{Pod: f.pod("b"), Keys: 1, Pool: "x", SlashingProtection: true}))

	f.pool = "y"
	f.addUnused(1)
	f.asksForKeystores("c", 1)
	f.free("c", nil, 0)
	require.Nil(t, f.outlook("c", 1).Held)
}
