package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// askAs sends the request of the pod "a" for keys with the remote signer.
func (r *replica) askAs(uid, pool string, keys uint32) Allocated {
	r.t.Helper()
	got, _ := r.do(&fsmpb.AllocateToSigner{Pod: testPod("a", uid), Keys: keys, Pool: pool}).Value.(Allocated)
	require.NoError(r.t, r.View().Check())
	return got
}

// total returns the number of keys that the pod has or waits for.
func total(got Allocated) int { return max(len(got.Allocation.GetKeys()), int(got.Request.GetKeys())) }

// holdingFour returns a cluster with the pools x and y, in which the pod "a" holds four keys of x.
func holdingFour(t *testing.T, options ...poolOption) (*replica, [][]byte) {
	t.Helper()
	r := newReplicaOf(t, "c", FeatureLevel)
	r.ok(&fsmpb.PutPool{Name: "x", Settings: poolSettings(1, options...)})
	r.ok(&fsmpb.PutPool{Name: "y", Settings: poolSettings(1)})
	keys := pubkeys(1<<20, 4)
	for _, key := range keys {
		r.importInto("x", key)
		r.confirmKey(key)
	}
	require.Len(t, r.askAs("1", "x", 4).Allocation.GetKeys(), 4)
	return r, keys
}

func (r *replica) importInto(pool string, key []byte) {
	r.t.Helper()
	c := importOf(key)
	c.Pool = pool
	r.ok(c)
}

func (r *replica) confirmKey(key []byte) {
	r.t.Helper()
	r.ok(&fsmpb.ConfirmStopped{Pubkey: key, Fence: r.View().Key(key).GetFence(), Proof: proof()})
}

func (r *replica) releaseA() {
	r.t.Helper()
	r.ok(&fsmpb.Release{Namespace: "ns", Pod: "a", Fence: r.View().Allocation("ns", "a").GetFence()})
}

func TestLostKeyIsNotBoughtAgain(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*replica, []byte){
		"exit":       func(r *replica, key []byte) { r.retire(RetiredExited, key) },
		"slashing":   func(r *replica, key []byte) { r.retire(RetiredSlashed, key) },
		"retirement": func(r *replica, key []byte) { r.retireByForce(key) },
		"export": func(r *replica, key []byte) {
			r.ok(&fsmpb.ExportKeys{Pubkeys: [][]byte{key}, ExportId: "e", Force: true})
		},
		"move": func(r *replica, key []byte) { r.ok(&fsmpb.MoveKeys{Pubkeys: [][]byte{key}, Pool: "y"}) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, keys := holdingFour(t)
			lose(r, keys[0])
			got := r.askAs("1", "x", 4)
			require.Equal(t, 3, total(got))
			require.EqualValues(t, 1, got.Lost)
			r.releaseA()
			require.Equal(t, 3, total(r.askAs("2", "x", 4)), "the count outlasts the UID and the release")
			other, _ := r.do(&fsmpb.AllocateToSigner{Pod: testPod("b", "b"), Keys: 4, Pool: "x"}).Value.(Allocated)
			require.Equal(t, 4, total(other))
		})
		t.Run(name+" after a release", func(t *testing.T) {
			t.Parallel()
			r, keys := holdingFour(t)
			r.releaseA()
			require.Nil(t, r.View().Key(keys[0]).GetHolder())
			lose(r, keys[0])
			require.Equal(t, 3, total(r.askAs("2", "x", 4)))
			require.Equal(t, 3, total(r.askAs("2", "x", 3)), "lowering subtracts once")
		})
	}
}

func TestRequestsAfterTwoOfFourKeysAreLost(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ asks, gets []int }{
		"lowering subtracts once":          {[]int{3, 3, 2, 2}, []int{2, 2, 2, 2}},
		"raising orders the difference":    {[]int{5, 7}, []int{3, 5}},
		"raising again after lowering":     {[]int{2, 4}, []int{2, 4}},
		"a corrected mistake buys nothing": {[]int{40, 4}, []int{38, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, keys := holdingFour(t)
			r.retire(RetiredExited, keys[:2]...)
			for i, n := range c.asks {
				require.Equal(t, c.gets[i], total(r.askAs("1", "x", uint32(n))), "request %d", i)
			}
		})
	}
}

func TestPodWithNoKeyLeftIsRefusedAndItsRequestWithdrawn(t *testing.T) {
	t.Parallel()
	r, keys := holdingFour(t)
	r.retire(RetiredExited, keys...)
	require.Equal(t, 36, total(r.askAs("2", "x", 40)))
	require.Equal(t, NoKeysLeft, r.askAs("3", "x", 4).NoneLeft.Code)
	require.Nil(t, r.View().Request("ns", "a"))
}

func TestKeyLowersTheCountOnlyInThePoolThatLostIt(t *testing.T) {
	t.Parallel()
	r, keys := holdingFour(t)
	r.ok(&fsmpb.ExportKeys{Pubkeys: keys[:1], ExportId: "e", Force: true})
	r.importInto("y", keys[0])
	require.Equal(t, 3, total(r.askAs("1", "x", 4)))
	r.ok(&fsmpb.MoveKeys{Pubkeys: keys[:1], Pool: "x"})
	require.Equal(t, 3, total(r.askAs("1", "x", 4)), "the pod does not wait for an operator")
	r.confirmKey(keys[0])
	require.Equal(t, 6, total(r.askAs("1", "x", 6)))
}

func TestKeyThatReturnsAndLeavesAgainIsLostOnce(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(*replica, []byte){
		"unconfirmed": func(*replica, []byte) {},
		"free":        (*replica).confirmKey,
		"in quarantine": func(r *replica, key []byte) {
			r.ok(&fsmpb.ConfirmStopped{Pubkey: key, Fence: r.View().Key(key).GetFence(), Proof: proof(), WaitMs: 1000})
			require.Nil(r.t, r.askAs("1", "x", 4).Request, "the pod does not wait for it")
		},
		"reserved by the pod": func(r *replica, key []byte) {
			r.confirmKey(key)
			require.EqualValues(r.t, 1, r.askAs("1", "x", 6).Request.GetReady())
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, keys := holdingFour(t)
			r.retireByForce(keys[0])
			r.ok(&fsmpb.UnretireKey{Pubkey: keys[0], Fence: r.View().Key(keys[0]).GetFence()})
			meanwhile(r, keys[0])
			r.retire(RetiredExited, keys[0])
			got := r.askAs("1", "x", 4)
			require.Equal(t, 3, total(got))
			require.EqualValues(t, 1, got.Lost)
		})
	}
}

func TestPodThatAskedForFewerKeys(t *testing.T) {
	t.Parallel()
	shrunk := func(t *testing.T) (r *replica, kept, givenUp []byte) {
		t.Helper()
		r, keys := holdingFour(t)
		r.releaseA()
		require.Equal(t, keys[:3], r.askAs("2", "x", 3).Allocation.GetKeys())
		return r, keys[0], keys[3]
	}
	t.Run("gets its former key in place of a lost one", func(t *testing.T) {
		t.Parallel()
		r, kept, givenUp := shrunk(t)
		r.retire(RetiredExited, kept)
		require.Contains(t, r.askAs("2", "x", 3).Allocation.GetKeys(), givenUp)
	})
	t.Run("does not lose the key that it gave up", func(t *testing.T) {
		t.Parallel()
		r, _, givenUp := shrunk(t)
		r.retire(RetiredExited, givenUp)
		require.Equal(t, 4, total(r.askAs("2", "x", 4)))
	})
}

func TestLossDuringAMistakenRequestOutlastsTheCorrection(t *testing.T) {
	t.Parallel()
	r, keys := holdingFour(t)
	r.askAs("1", "x", 40)
	r.retire(RetiredExited, keys[0])
	require.EqualValues(t, 39, r.View().Request("ns", "a").GetKeys())
	require.Equal(t, 3, total(r.askAs("1", "x", 4)))
}

func TestPodWhoseKeysMoveInTwoStepsGetsThemAll(t *testing.T) {
	t.Parallel()
	r, keys := holdingFour(t)
	r.ok(&fsmpb.MoveKeys{Pubkeys: keys[:1], Pool: "y"})
	r.ok(&fsmpb.MoveKeys{Pubkeys: keys[1:], Pool: "y"})
	require.ElementsMatch(t, keys, r.askAs("1", "y", 4).Allocation.GetKeys())
}

func TestPodThatMovesWithItsKeysBuysInNeitherPool(t *testing.T) {
	t.Parallel()
	r, keys := holdingFour(t)
	r.retire(RetiredExited, keys[0])
	r.ok(&fsmpb.MoveKeys{Pubkeys: keys[1:], Pool: "y"})
	require.Equal(t, 3, total(r.askAs("1", "y", 4)))
	r.releaseA()
	require.NotNil(t, r.askAs("2", "x", 4).NoneLeft)
}

func TestClearingCoversOnlyTheLossesThatWereSeen(t *testing.T) {
	t.Parallel()
	r, keys := holdingFour(t)
	r.retire(RetiredExited, keys[0])
	fence := r.View().LostKeysOf(testPod("a", ""), r.View().Pool("x").GetId()).GetFence()
	c := &fsmpb.ClearLostKeys{Namespace: "ns", Pod: "a", Pool: "x", Fence: fence}
	r.ok(c)
	r.ok(c)
	require.Equal(t, 4, total(r.askAs("1", "x", 4)))
	r.retire(RetiredExited, keys[1])
	r.refused(StaleFence, c)
	require.EqualValues(t, 3, r.View().Request("ns", "a").GetKeys(), "the loss lowers the pending request")
}

func TestNewLevelDropsTheDepositsThatImportedKeysCover(t *testing.T) {
	t.Parallel()
	r := newReplicaOf(t, "c", NetworkChangeLevel)
	r.ok(&fsmpb.PutPool{Name: "x", Settings: poolSettings(1)})
	r.importInto("x", pubkey(1<<20))
	r.ok(&fsmpb.GenerateKeys{Pubkeys: pubkeys(0, 3)})
	r.askAs("1", "x", 3)
	require.Len(t, r.toSign(), 3)
	r.ok(&fsmpb.RaiseFeatureLevel{Level: DefaultsLevel})
	require.Len(t, r.toSign(), 2)
}

func TestImportedKeyWithoutDepositIsNotAwaited(t *testing.T) {
	t.Parallel()
	r := newReplicaOf(t, "c", FeatureLevel)
	c := importOf(pubkey(1 << 20))
	c.ReadsChain = true
	r.ok(c)
	r.askAs("1", "", 1)
	require.Zero(t, r.View().Shortfall())
	r.ok(&fsmpb.ObserveImports{Missing: [][]byte{pubkey(1 << 20)}})
	require.Equal(t, 1, r.View().Shortfall())
}

func TestStoppedPodsGetTheirOwnKeysBack(t *testing.T) {
	t.Parallel()
	r, keys := holdingFour(t)
	askAsB := func(uid string, n uint32) Allocated {
		got, _ := r.do(&fsmpb.AllocateToSigner{Pod: testPod("b", uid), Keys: n, Pool: "x"}).Value.(Allocated)
		return got
	}
	r.releaseA()
	require.Equal(t, keys[:2], r.askAs("2", "x", 2).Allocation.GetKeys())
	fence := askAsB("b1", 2).Allocation.GetFence()
	r.releaseA()
	r.ok(&fsmpb.Release{Namespace: "ns", Pod: "b", Fence: fence})
	require.Equal(t, keys[2:], askAsB("b2", 2).Allocation.GetKeys())

	r.retire(RetiredExited, keys[0])
	require.Equal(t, 1, total(r.askAs("3", "x", 1)), "lowering subtracts once")
}

func TestKeysThatAPodGaveUpDoNotHideItsLoss(t *testing.T) {
	t.Parallel()
	r, keys := holdingFour(t)
	r.releaseA()
	r.retire(RetiredExited, r.askAs("2", "x", 1).Allocation.GetKeys()...)
	r.ok(&fsmpb.AllocateToSigner{Pod: testPod("b", "b"), Keys: count32(keys) - 1, Pool: "x"})
	require.NotNil(t, r.askAs("2", "x", 1).NoneLeft)
}

func TestStoppedPodTakesItsCountAlongWithItsKeys(t *testing.T) {
	t.Parallel()
	r, keys := holdingFour(t)
	r.releaseA()
	r.askAs("2", "x", 3) // The last key stays free in x.
	r.retire(RetiredExited, keys[0])
	r.releaseA()
	for _, key := range keys[1:3] {
		r.ok(&fsmpb.MoveKeys{Pubkeys: [][]byte{key}, Pool: "y"})
	}
	require.Equal(t, 2, total(r.askAs("3", "y", 3)))
	require.Equal(t, 4, total(r.askAs("3", "y", 5)), "its moved keys are not lost")
}

// takeAsB lets the pod "b" take one key of the pool y.
func (r *replica) takeAsB() {
	r.t.Helper()
	r.ok(&fsmpb.AllocateToSigner{Pod: testPod("b", "b"), Keys: 1, Pool: "y"})
}

func TestKeyThatMovedAheadStaysLostIfThePodCannotHaveIt(t *testing.T) {
	t.Parallel()
	for name, moveAhead := range map[string]func(*replica, []byte){
		"another pod took it": func(r *replica, key []byte) {
			r.ok(&fsmpb.MoveKeys{Pubkeys: [][]byte{key}, Pool: "y"})
			r.takeAsB()
		},
		"another pod took it after the release": func(r *replica, key []byte) {
			r.releaseA()
			r.ok(&fsmpb.MoveKeys{Pubkeys: [][]byte{key}, Pool: "y"})
			r.takeAsB()
		},
		"it is paused": func(r *replica, key []byte) {
			r.ok(&fsmpb.MoveKeys{Pubkeys: [][]byte{key}, Pool: "y"})
			r.pauseFor(KeyTarget(key))
		},
		"its import is not confirmed": func(r *replica, key []byte) {
			r.ok(&fsmpb.ExportKeys{Pubkeys: [][]byte{key}, ExportId: "e", Force: true})
			r.importInto("y", key)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, keys := holdingFour(t)
			moveAhead(r, keys[0])
			r.ok(&fsmpb.MoveKeys{Pubkeys: keys[1:], Pool: "y"})
			require.Equal(t, 3, total(r.askAs("2", "y", 4)))
		})
	}
}

func TestKeyThatMovedAheadAndExitsIsNotBoughtAgain(t *testing.T) {
	t.Parallel()
	r, keys := holdingFour(t)
	r.ok(&fsmpb.MoveKeys{Pubkeys: keys[:1], Pool: "y"})
	r.ok(&fsmpb.MoveKeys{Pubkeys: keys[1:], Pool: "y"})
	r.retire(RetiredExited, keys[0])
	r.releaseA()
	require.Len(t, r.askAs("2", "y", 4).Allocation.GetKeys(), 3)
	require.Zero(t, r.View().Shortfall())
}

func TestCountOfAnEarlierMoveHidesNoLaterLoss(t *testing.T) {
	t.Parallel()
	r, keys := holdingFour(t)
	r.retire(RetiredExited, keys[0])
	r.releaseA()
	r.ok(&fsmpb.MoveKeys{Pubkeys: keys[1:2], Pool: "y"})
	r.takeAsB()
	require.Equal(t, keys[2:], r.askAs("2", "x", 2).Allocation.GetKeys())

	r.retire(RetiredExited, keys[2])
	r.ok(&fsmpb.MoveKeys{Pubkeys: keys[3:], Pool: "y"})
	require.Equal(t, 1, total(r.askAs("2", "y", 2)))
	require.Zero(t, r.View().Shortfall())
}
