//go:build integration

package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// The daily limit of deposits keeps the requests pending while the nodes are upgraded.
func TestUpgradeKeepsPendingRequestsAndTakesNoKey(t *testing.T) {
	t.Parallel()
	r := newRolling(t, releases[len(releases)-1], "KEYSTEWARD_MAX_DEPOSITS_PER_DAY=5")
	growing := r.keysOf("growing", 2)
	reduced := r.keysOf("reduced", 3)
	r.retire(reduced[0])
	wanted := map[string]int64{"growing": 3, "waiting": 2}
	requirePending := func() {
		t.Helper()
		for pod, n := range wanted {
			request := wire.AllocationRequest{Namespace: "upgrade", Pod: pod, PodUID: pod + "-uid", Keys: n}
			_, pending, err := r.client.Allocate(t.Context(), request, 0)
			require.NoError(t, err, pod)
			require.NotNil(t, pending, pod)
		}
		require.Equal(t, reduced[1:], r.keysOf("reduced", 3), "the lost key is not waited for")
		require.Equal(t, map[string][]string{"growing": growing, "reduced": reduced[1:]}, r.heldKeys())
	}
	requirePending()

	r.nodes.Use(r.newer)
	for i := members - 1; i >= 0; i-- {
		r.restart(i)
		requirePending()
	}
	require.Eventually(t, func() bool { return r.level() == fsm.FeatureLevel }, patience, 50*time.Millisecond,
		"the feature level is not raised")
	requirePending()

	r.nodes.Env = nil
	for i := range members {
		r.restart(i)
	}
	for pod, n := range wanted {
		require.Len(t, r.keysOf(pod, n), int(n), pod)
	}
	require.Subset(t, r.heldKeys()["growing"], growing)
	require.Equal(t, reduced[1:], r.keysOf("reduced", 3), "a key that was lost before the upgrade is not bought")

	r.retire(reduced[1])
	require.Len(t, r.keysOf("reduced", 3), 1, "a key that is lost now is not bought again")
	r.requireOneDepositPerKey()
	deposits, err := r.client.DepositPage(t.Context(), "", "")
	require.NoError(t, err)
	require.Len(t, deposits.Deposits, 8)
}

// keysOf asks for n keys, and returns those that the pod gets.
func (r *rolling) keysOf(pod string, n int64) []string {
	r.t.Helper()
	a, err := allocate(r.t.Context(), r.client, pod, n)
	require.NoError(r.t, err)
	return a.Keys
}

func (r *rolling) retire(key string) {
	r.t.Helper()
	var pubkey validator.PublicKey
	require.NoError(r.t, pubkey.UnmarshalText([]byte(key)))
	_, err := r.client.RetireKey(r.t.Context(), pubkey, "for the test", true)
	require.NoError(r.t, err)
}

// heldKeys returns the keys of each pod that has some.
func (r *rolling) heldKeys() map[string][]string {
	r.t.Helper()
	list, err := r.client.Assignments(r.t.Context(), wire.ConsistencyLinearizable)
	require.NoError(r.t, err)
	held := map[string][]string{}
	for _, a := range list.Assignments {
		held[a.Pod] = a.Keys
	}
	return held
}
