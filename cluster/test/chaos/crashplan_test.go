package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/test/chaos/history"
	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/failpoint"
)

func planned(seed uint64) []crash {
	return planCrashes(rand.New(rand.NewPCG(seed, 0)), crashPoints(), crashFaults())
}

func TestEveryFaultIsTriedAtEveryPoint(t *testing.T) {
	t.Parallel()
	list := planned(1)
	require.Len(t, list, 27)
	seen := map[string]bool{}
	for _, c := range list {
		require.NotEmpty(t, c.keysBefore)
		require.NotEmpty(t, c.keysDuring, "a pod asks while the fault lasts")
		require.Equal(t, c.point == deposits.PointReplacementSigned || c.point == deposits.PointReplacementLogged,
			c.replaced)
		require.Contains(t, c.String(), c.fault+" at "+string(c.point))
		seen[c.fault+" "+string(c.point)] = true
	}
	require.Len(t, seen, 27)
	require.Equal(t, list, planned(1), "the seed decides")
	require.NotEqual(t, list, planned(2))
}

// A paused or isolated leader continues only after another one has led.
func TestFaultyLeaderResumesOnlyAfterASuccessor(t *testing.T) {
	t.Parallel()
	healed := map[string]map[crashMoment]bool{}
	wentOn := map[string]map[crashMoment]bool{}
	for _, fault := range crashFaults() {
		healed[fault] = map[crashMoment]bool{}
		wentOn[fault] = map[crashMoment]bool{}
	}
	for seed := range uint64(50) {
		for _, c := range planned(seed) {
			healed[c.fault][c.heal] = true
			wentOn[c.fault][c.resume] = true
		}
	}
	require.Equal(t, map[string]map[crashMoment]bool{
		crashKill:    {immediately: true, afterElection: true, afterAllocation: true},
		crashPause:   {afterElection: true, afterAllocation: true},
		crashIsolate: {afterElection: true, afterAllocation: true},
	}, healed)
	require.Equal(t, map[crashMoment]bool{immediately: true, afterElection: true}, wentOn[crashIsolate])
}

func TestParseCrash(t *testing.T) {
	t.Parallel()
	p, err := parse([]string{
		"--crash", "--seed", "7", "--point", "sent", "--fault", "isolate", "--kubernetes", "script",
	})
	require.NoError(t, err)
	require.True(t, p.crash)
	require.Empty(t, p.kubernetes)
	require.Equal(t, []failpoint.Name{deposits.PointSent}, p.points)
	require.Equal(t, []string{crashIsolate}, p.faults)
	for _, args := range [][]string{{"--point", "nowhere"}, {"--fault", "none"}} {
		_, err := parse(args)
		require.ErrorIs(t, err, errUsage, "%v", args)
	}
}

// balanced returns a correct state in which two pods have one and two keys.
func balanced() (nodeState, *depositors) {
	d := &depositors{signing: history.NewSigning(), all: []*depositor{
		{name: "a", keys: 1, got: []string{"k0"}},
		{name: "b", keys: 2, got: []string{"k1", "k2"}},
	}}
	var state nodeState
	for _, one := range d.all {
		for _, k := range one.got {
			state.Deposits = append(state.Deposits, wire.Deposit{Pubkey: k})
			state.Keys = append(state.Keys, wire.Key{Pubkey: k, State: wire.KeyStateHeld})
		}
		state.Allocations = append(state.Allocations, wire.Allocation{Pod: one.name, Keys: one.got})
	}
	return state, d
}

func TestAuditOfAllDepositors(t *testing.T) {
	t.Parallel()
	state, d := balanced()
	require.Empty(t, d.auditAll(state))
	for name, c := range map[string]struct {
		spoil func(state *nodeState, d *depositors)
		says  string
	}{
		"unanswered": {func(_ *nodeState, d *depositors) {
			d.all[0].got = nil
			d.all[0].err = errors.New("no leader")
		}, "a requested 1 keys and has none: no leader"},
		"too few": {func(_ *nodeState, d *depositors) {
			d.all[1].got = d.all[1].got[:1]
		}, "b requested 2 keys and received [k1]"},
		"other keys": {
			func(_ *nodeState, d *depositors) { d.all[0].got = []string{"k1"} },
			"a requested 1 keys and received [k1], the state has [k0]",
		},
		"keys for nobody": {func(state *nodeState, _ *depositors) {
			state.Keys = append(state.Keys, wire.Key{Pubkey: "k3", State: wire.KeyStateHeld})
		}, "pods requested 3 keys, but there are 4 keys"},
		"not held": {
			func(state *nodeState, _ *depositors) { state.Keys[0].State = wire.KeyStateFree }, "k0 is free, not held",
		},
		"two sign": {func(_ *nodeState, d *depositors) {
			d.signing.Begin("a", "u", []string{"k0"}, 0)
			d.signing.Begin("b", "v", []string{"k0"}, 0)
		}, "two pods sign with k0"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			state, d := balanced()
			c.spoil(&state, d)
			require.Contains(t, fmt.Sprint(d.auditAll(state)), c.says)
		})
	}
}
