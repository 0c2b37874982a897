package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func poolOnly(name, uid string, n uint32) *fsmpb.Allocate {
	return &fsmpb.Allocate{Pod: testPod(name, uid), Keys: n, PoolOnly: true}
}

func (r *replica) askPool(name, uid string, n uint32) Allocated {
	r.t.Helper()
	a, ok := r.ok(poolOnly(name, uid, n)).(Allocated)
	require.True(r.t, ok)
	return a
}

// A request that the pool cannot fill is refused, and no key is taken.
func TestPoolOnlyRequestTakesAllKeysOrNone(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.addFreeKeys(3)
	r.refused(PoolShort, poolOnly("a", "1", 4))
	require.Nil(t, r.askPool("a", "1", 2).Request)
	require.Len(t, r.View().Allocation("ns", "a").GetKeys(), 2)
	r.refused(PoolShort, poolOnly("b", "1", 2))

	// A request for more keys follows the same rule. A repeated request needs no further keys.
	r.refused(PoolShort, poolOnly("a", "1", 4))
	require.Nil(t, r.askPool("a", "1", 2).Request)
	require.Nil(t, r.askPool("a", "1", 3).Request)
	require.Len(t, r.View().Allocation("ns", "a").GetKeys(), 3)

	// The pod's own keys need not come from the free keys, for the same UID or for the next one.
	r.free("a", nil, 0)
	r.refused(PoolShort, poolOnly("a", "1", 4))
	require.Equal(t, fsmpb.AllocationState_ALLOCATION_STATE_RESTING,
		r.View().Allocation("ns", "a").GetState(), "woken by what was refused")
	require.Nil(t, r.askPool("a", "1", 3).Request)
	r.free("a", nil, 0)
	r.refused(PoolShort, poolOnly("a", "2", 4))
	require.NotNil(t, r.askPool("a", "2", 3).Request, "it waits for its own keys")
	r.refused(PoolShort, poolOnly("a", "1", 4)) // what the next UID reserves is not counted twice
	r.free("a", proof(), 0)
	require.Equal(t, "2", r.View().Allocation("ns", "a").GetPod().GetUid())
	require.Zero(t, r.depositsIn(fsmpb.DepositState_DEPOSIT_STATE_PLANNED))
}

// Requests from before deposits were disabled continue, and can be joined.
func TestPoolOnlyRequestJoinsAnEarlierOne(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.ask("a", "1", 3)
	r.generate(2)
	require.NotNil(t, r.askPool("a", "1", 3).Request)
	require.NotNil(t, r.askPool("a", "1", 2).Request)
	r.refused(PoolShort, poolOnly("a", "1", 4))
	require.NotNil(t, r.askPool("a", "2", 2).Request, "the next UID takes over what is reserved, and no more")
	require.Equal(t, uint32(2), r.View().Request("ns", "a").GetKeys())
}

// short checks the result of a request that may use only free keys.
func (l *ledger) short(t rapid.TB, c *fsmpb.Allocate, refused bool, before, after *stateCopy) {
	t.Helper()
	name := c.GetPod().FullName()
	uid := c.GetPod().GetUid()
	held := before.allocations[name]
	request := before.requests[name]
	own := map[string]bool{}
	for _, k := range held.GetKeys() {
		by := before.keys[string(k)].GetReservedBy()
		if held.GetPod().GetUid() == uid || by == "" || by == name {
			own[string(k)] = true
		}
	}
	if request.GetPod().GetUid() == uid || held == nil {
		for _, k := range request.GetReserved() {
			own[string(k)] = true
		}
	}
	joins := request.GetPod().GetUid() == uid && request.GetKeys() >= c.GetKeys()
	free := map[string]bool{}
	for pubkey, k := range before.keys {
		// A paused key is not counted here, because stateCopy.due counts it.
		if k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && k.GetReservedBy() == "" && !before.isSetAside(k) {
			free[pubkey] = true
		}
	}
	isShort := !joins && len(own)+len(free)+before.due(name) < int(c.GetKeys())
	if before.meta.GetFeatureLevel() >= ReturnLevel && len(before.lost) > 0 && !refused {
		return // The losses of other pods may have lowered the request.
	}
	require.Equal(t, isShort, refused, "%d of its own, %d in the pool", len(own), len(free))
	if refused || joins {
		return
	}
	for _, k := range after.requests[name].GetReserved() {
		if before.due(name) > 0 { // a key that is paid for is better than one to wait for
			require.False(t, isUnpaid(after.deposits[string(k)]))
			continue
		}
		require.True(t, own[string(k)] || free[string(k)],
			"something was planned for a request that is for the pool only")
	}
}
