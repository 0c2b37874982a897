package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

// consistentState returns the state of a node without violations.
func consistentState() nodeState {
	return nodeState{
		Keys: []wire.Key{
			{Pubkey: "k", State: wire.KeyStateHeld, Fence: 4, Holder: wire.Pod{Pod: "p", PodUID: "u"}},
			{Pubkey: "l", State: wire.KeyStateFree, Fence: 2},
		},
		Allocations: []wire.Allocation{
			{Pod: "p", PodUID: "u", Fence: 4, State: wire.AllocationStateHeld, Keys: []string{"k"}},
		},
	}
}

func TestAuditFindsAKeyWithTwoHolders(t *testing.T) {
	t.Parallel()
	require.Empty(t, holderViolations(consistentState()))
	for name, c := range map[string]struct {
		spoil func(*nodeState)
		says  string
	}{
		"two holders": {func(s *nodeState) {
			s.Allocations = append(s.Allocations, wire.Allocation{Pod: "q", Keys: []string{"k"}})
		}, "k is held by p and by q"},
		"free and held":    {func(s *nodeState) { s.Keys[0].State = wire.KeyStateFree }, "k is free"},
		"held by nobody":   {func(s *nodeState) { s.Keys[1].State = wire.KeyStateHeld }, "l is held"},
		"another holder":   {func(s *nodeState) { s.Keys[0].Holder.PodUID = "v" }, "k is held"},
		"rests, says one":  {func(s *nodeState) { s.Keys[0].State = wire.KeyStateResting }, "k is resting"},
		"fence of the key": {func(s *nodeState) { s.Keys[0].Fence = 5 }, "k has fence 5"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			state := consistentState()
			c.spoil(&state)
			require.NotEmpty(t, holderViolations(state))
			require.Contains(t, holderViolations(state)[0], c.says)
		})
	}
}

func TestAuditComparesAllocations(t *testing.T) {
	t.Parallel()
	require.Empty(t, difference(consistentState(), consistentState()))
	other := consistentState()
	other.Keys[1].Fence = 3
	require.Contains(t, difference(consistentState(), other), "keys: ")
	other = consistentState()
	other.Allocations = nil
	require.Contains(t, difference(consistentState(), other), "1 and 0 allocations")
}

func TestDepositorsKeepTheirKeys(t *testing.T) {
	t.Parallel()
	holds := func(pod string, keys ...string) wire.Allocation { return wire.Allocation{Pod: pod, Keys: keys} }
	d := depositors{all: []*depositor{{name: "a", keys: 1, got: []string{"k"}}, {name: "b", keys: 1}}}
	require.Empty(t, d.violations(nodeState{Allocations: []wire.Allocation{holds("a", "k"), holds("b", "l")}}),
		"who does not know yet may have keys")
	require.Equal(t, 1, d.served())
	require.Len(t, d.violations(nodeState{Allocations: []wire.Allocation{holds("a", "l")}}), 1)
	require.Len(t, d.violations(nodeState{}), 1)
	d.all[0].keys = 2
	require.Len(t, d.violations(nodeState{Allocations: []wire.Allocation{holds("a", "k")}}), 1, "too few")
}
