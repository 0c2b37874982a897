package fsm

import (
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (f *fleet) lostKeys(name string) *fsmpb.LostKeys {
	return f.View().LostKeysOf(f.pod(name), f.View().Pool(f.pool).GetId())
}

func (f *fleet) clearLost(name string) {
	f.t.Helper()
	f.ok(&fsmpb.ClearLostKeys{Namespace: "ns", Pod: name, Pool: f.pool, Fence: f.lostKeys(name).GetFence()})
}

func (f *fleet) moveToY(keys ...[]byte) {
	f.t.Helper()
	f.ok(&fsmpb.MoveKeys{Pubkeys: keys, Pool: "y"})
	require.NoError(f.t, f.View().Check())
}

func TestLowerRequestUsesUpTheCount(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	a := f.withLosses("a", 4, 2)
	f.gets("a", 3, a...)
	require.Equal(t, 1, f.lost("a"))
	f.gets("a", 2, a...)
	require.Nil(t, f.lostKeys("a"))
}

func TestGrantRaisesTheKeysThatAreLeft(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	a := append(f.withLosses("a", 2, 1), f.addUnused(2)...)
	f.gets("a", 4, a...)
	require.EqualValues(t, 3, f.lostKeys("a").GetLeft())
}

func TestOnlyUsableReservedKeysOfThePoolAreOwnKeys(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	keys := f.running("a", 2)
	f.pauseFor(KeyTarget(keys[0]))
	f.stops("a")
	f.waits("a", 3)
	require.EqualValues(t, 1, f.View().freeFormerKeys(f.pod("a"), f.View().Pool("x").GetId()))
	require.Zero(t, f.View().freeFormerKeys(f.pod("a"), f.View().Pool("y").GetId()))
}

func TestClearedCountsAreNotListed(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	for _, name := range []string{"a", "b", "c"} {
		f.withLosses(name, 1, 1)
	}
	f.clearLost("a")
	for l := range f.View().LostKeys() {
		require.Equal(t, "b", l.GetPod().GetName())
		break
	}
	require.Len(t, slices.Collect(f.View().LostKeys()), 2)
	f.clearLost("never-lost")
	require.Nil(t, f.lostKeys("never-lost"))
	require.NotNil(t, f.do(&fsmpb.ClearLostKeys{Namespace: "ns", Pod: "b", Pool: "unknown"}).Refusal)
}

func TestKeyOfAStoppedPodIsLostOnce(t *testing.T) {
	t.Parallel()
	t.Run("if it returns and leaves", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		key := f.running("a", 2)[0]
		f.stops("a")
		f.retireByForce(key)
		f.ok(f.unretirementOf(key))
		f.retire(RetiredExited, key)
		require.Equal(t, 1, f.lost("a"))
	})
	t.Run("if it is moved after the count was cleared", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		key := f.running("a", 2)[0]
		f.stops("a")
		f.retire(RetiredExited, key)
		f.clearLost("a")
		f.moveToY(key)
		require.Zero(t, f.lost("a"))
	})
}

func TestKeystoreThatARestoreHasMovedIsLostOnce(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	keys := f.addUnused(2)
	f.asksForKeystores("a", 2)
	backup := f.View()
	f.stops("a")
	f.pass(1)
	f.moveToY(keys[0])
	f.restoreAndConfirm(backup)
	counted := f.lostKeys("a")
	require.EqualValues(t, 1, counted.GetCount())
	f.retire(RetiredExited, keys[0])
	require.Same(t, counted, f.lostKeys("a"))
}

func TestCountDoesNotFallBelowZero(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	keys := f.running("a", 3)
	f.retireByForce(keys[:2]...)
	f.gets("a", 2, keys[2])
	for _, key := range keys[:2] {
		f.ok(f.unretirementOf(key))
		f.confirmKey(key)
		require.Zero(t, f.lost("a"))
	}
}

func TestLossConcernsOnlyItsPool(t *testing.T) {
	t.Parallel()
	stopped := func(t *testing.T) (*fleet, [][]byte) {
		t.Helper()
		f := newFleet(t)
		a := f.withLosses("a", 4, 1)
		f.stops("a")
		f.pool = "y"
		return f, a
	}
	t.Run("a request to another pool stays", func(t *testing.T) {
		t.Parallel()
		f, a := stopped(t)
		f.waits("a", 5)
		f.retire(RetiredExited, a[0])
		f.orders(5)
	})
	t.Run("a pod that runs in another pool loses nothing", func(t *testing.T) {
		t.Parallel()
		f, a := stopped(t)
		f.running("a", 1)
		f.retire(RetiredExited, a[0])
		f.pool = "x"
		require.Equal(t, 1, f.lost("a"))
	})
}

func TestLossEndsARequestThatNeedsNothingElse(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	key := f.running("a", 1)[0]
	f.pauseFor(KeyTarget(key))
	f.stops("a")
	require.NotNil(t, f.asksForKeystores("a", 1).Request)
	f.retire(RetiredExited, key)
	require.Nil(t, f.View().Request("ns", "a"))
	require.NoError(t, f.View().Check())
}

func TestLossCompletesARequestWhoseOtherKeysAreReady(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{DefaultsLevel, ReturnLevel} {
		f := newFleetAt(t, level)
		paused := f.running("a", 1)
		f.pauseFor(KeyTarget(paused[0]))
		f.stops("a")
		unused := f.addUnused(1)
		f.asksForKeystores("a", 2)
		f.do(&fsmpb.RetireKeys{Pubkeys: paused, Reason: RetiredExited})
		require.Equal(t, level == DefaultsLevel, f.View().Request("ns", "a") != nil)
		f.ok(&fsmpb.RaiseFeatureLevel{Level: ReturnLevel})
		require.Equal(t, unused, f.keysOf("a"))
	}
}

func TestSharedKeyHasNoFormerHolder(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	key := f.running("a", 1)[0]
	f.stops("a")
	f.putPool("x", sharedAt(1))
	f.retire(RetiredExited, key)
	require.Zero(t, f.lost("a"))
}

func TestWhichWritesCanBeAReturn(t *testing.T) {
	t.Parallel()
	in := func(pool uint32, state fsmpb.KeyState) *fsmpb.Key {
		return &fsmpb.Key{Origin: pool << termsBits, State: state}
	}
	retired := &fsmpb.Key{RetiredReason: RetiredOperator}
	const generated = fsmpb.KeyState_KEY_STATE_GENERATED
	for name, c := range map[string]struct {
		old, k  *fsmpb.Key
		returns bool
	}{
		"import after a restore":   {nil, &fsmpb.Key{Imported: true}, true},
		"end of a retirement":      {retired, in(0, stateFree), true},
		"move":                     {in(1, stateFree), in(2, stateFree), true},
		"adoption after a restore": {nil, in(unplacedPoolID, stateFree), false},
		"its first pool":           {in(unplacedPoolID, stateFree), in(1, stateFree), false},
		"retired key":              {retired, retired, false},
		"same pool":                {in(1, stateFree), in(1, stateFree), false},
		"planned deposit":          {in(0, generated), in(1, stateFree), false},
		"dropped deposit":          {in(1, stateFree), in(0, generated), false},
	} {
		require.Equal(t, c.returns, mayBeReturning(c.old, c.k), name)
	}
}

func TestOnlyOwnFreeKeysOfTheNewPoolHaveArrived(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(*fleet, []byte){
		"another pod has had it": func(f *fleet, key []byte) {
			f.moveToY(key)
			f.pool = "y"
			f.gets("b", 1, key)
			f.stops("b")
		},
		"it is in a third pool": func(f *fleet, key []byte) { f.ok(&fsmpb.MoveKeys{Pubkeys: [][]byte{key}}) },
		"it is in quarantine": func(f *fleet, key []byte) {
			f.exportAs("e", key)
			f.importInto("y", key)
			f.confirm(key, 60_000)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t)
			keys := f.running("a", 2)
			f.stops("a")
			leave(f, keys[0])
			f.moveToY(keys[1])
			f.pool = "y"
			require.Equal(t, 1, f.lost("a"))
		})
	}
}

func TestKeysThatAStoppedPodGaveUpHideNoLossAfterAMove(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	keys := f.running("a", 4)
	f.stops("a")
	f.gets("a", 2, keys[:2]...)
	f.stops("a")
	f.moveToY(keys[2:]...)
	f.moveToY(keys[:2]...)
	f.pool = "y"
	require.Nil(t, f.lostKeys("a"))
}

func TestPodThatMovesToAPoolWithItsCountGetsWhatBothAllow(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	f.pool = "y"
	inY := f.running("a", 2)
	f.retire(RetiredExited, inY...)
	f.pool = "x"
	f.starts["a"]++
	inX := f.running("a", 3)
	f.retire(RetiredExited, inX[0])
	f.moveToY(inX[1:]...)
	f.pool = "y"
	l := f.lostKeys("a")
	require.Equal(t, []uint32{2, 0}, []uint32{l.GetCount(), l.GetLeft()})
	require.ElementsMatch(t, slices.Concat(inY, inX[:1]), l.GetPubkeys())
}

// Before ReturnLevel, these entries were decided otherwise.
func TestLossesAtDefaultsLevel(t *testing.T) {
	t.Parallel()
	f := newFleetAt(t, DefaultsLevel)
	f.putPool("y", external)
	keys := f.running("a", 3)
	f.retireByForce(keys[:2]...)
	f.ok(f.unretirementOf(keys[0]))
	f.confirm(keys[0], 60_000)
	require.Equal(t, 1, f.lost("a"), "a key in quarantine is back")
	f.moveToY(keys[2])
	f.pool = "y"
	f.retire(RetiredExited, keys[2])
	require.Nil(t, f.lostKeys("a"), "a customer's pool counts nothing")

	f = newFleetAt(t, DefaultsLevel)
	keys = f.running("a", 2)
	f.stops("a")
	f.exportAs("e", keys[0])
	f.importInto("y", keys[0])
	f.confirm(keys[0], 60_000)
	f.moveToY(keys[1])
	f.pool = "y"
	require.Zero(t, f.lost("a"), "a key in quarantine has arrived")

	f = newFleetAt(t, DefaultsLevel)
	f.running("b", 1)
	f.withLosses("a", 1, 1)
	f.stops("b")
	f.hasNoKeyLeft("a", 1)
	waysNotToPay["deposits off"](f)
	require.Len(t, f.asks("a", 1).Allocation.GetKeys(), 1)
	require.Zero(t, f.lost("b"), "no loss passes")
}

// An operator's list is retired key by key. Each step copies the pod's list of keys once.
//
//nolint:paralleltest // it measures the memory that the process allocates
func TestRetiringOneKeyOfALargePodIsCheap(t *testing.T) {
	const keys, retired, sliceHeader = 4000, 100, 24
	allocated := func(held bool) int {
		r := newReplica(t)
		list := pubkeys(1<<20, keys)
		for _, key := range list {
			r.do(importOf(key))
			r.do(&fsmpb.ConfirmStopped{Pubkey: key, Fence: r.View().Key(key).GetFence(), Proof: proof()})
		}
		if held {
			require.Nil(t, r.do(&fsmpb.AllocateToSigner{Pod: testPod("a", "1"), Keys: keys, PoolOnly: true}).Refusal)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for _, key := range list[:retired] {
			require.Nil(t, r.do(&fsmpb.RetireKeys{Pubkeys: [][]byte{key}, Reason: RetiredExited}).Refusal)
		}
		runtime.ReadMemStats(&after)
		return int(after.TotalAlloc-before.TotalAlloc) / retired
	}
	require.Less(t, allocated(true)-allocated(false), keys*sliceHeader*3/2)
}
