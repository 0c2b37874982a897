package beacon

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// justifying returns a node in epoch 100 whose chain has justified the given epoch.
func justifying(epoch uint64) func(*beacontest.Node) {
	return func(n *beacontest.Node) {
		n.HeadSlot = firstRecorded
		n.FinalizedEpoch = epoch - 1
	}
}

func justifyingWith(epoch uint64, faults beacontest.Faults) func(*beacontest.Node) {
	return func(n *beacontest.Node) {
		justifying(epoch)(n)
		n.Faults = faults
	}
}

func configOf(t *testing.T, changes []func(*beacontest.Node)) (beaconapi.Config, nodesByHost) {
	t.Helper()
	nodes := nodesByHost{}
	var urls []string
	for i, change := range changes {
		host := fmt.Sprint("node", i)
		nodes[host] = beacontest.New(t, ownNetwork)
		change(nodes[host])
		urls = append(urls, "http://"+host)
	}
	return beaconapi.Config{
		URL: urls[0], Fallbacks: urls[1:], Network: ownNetwork,
		HTTP: &http.Client{Transport: nodes}, Timeout: 15 * time.Second,
	}, nodes
}

// watchedFinality leads for the first slots of epoch 100.
func watchedFinality(t *testing.T, cfg beaconapi.Config) watcher.Finality {
	t.Helper()
	w, err := watcher.New(cfg, time.Now().Add(-firstRecorded*recordedSlot), recordedSlot, 32)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 3*recordedSlot)
	defer cancel()
	require.NoError(t, w.Run(ctx, upToDate().Session(), nil, duty.Span{}))
	return w.Summary().Outlook.Finality
}

// secondOpinion returns the justified epoch by which an allocation warns.
func secondOpinion(t *testing.T, cfg beaconapi.Config) uint64 {
	t.Helper()
	e, err := NewExits(cfg)
	require.NoError(t, err)
	own, err := e.JustifiedEpoch(t.Context(), 0)
	require.NoError(t, err)
	return e.PrevailingJustified(t.Context(), 32, own)
}

func TestOnlyAChainThatJustifiesOverrulesTheNodeInUse(t *testing.T) {
	t.Parallel()
	for others, want := range map[uint64]uint64{90: 80, 97: 80, 98: 98, 99: 99} {
		timetest.Run(t, func(t *testing.T) {
			cfg, _ := configOf(t, []func(*beacontest.Node){justifying(80), justifying(others), justifying(others)})
			finality := watchedFinality(t, cfg)
			require.Equal(t, want, finality.Justified)
			require.EqualValues(t, 80, finality.WithoutSecondOpinion().Justified)
			require.Equal(t, want, secondOpinion(t, cfg))
		})
	}
}

func TestJustifiedEpochIsNotDecidedByAMinority(t *testing.T) {
	t.Parallel()
	type changes = []func(*beacontest.Node)
	healthy := justifying(99)
	stuck := justifyingWith(50, beacontest.Faults{Lag: 49 * 32})
	foreign := func(n *beacontest.Node) {
		healthy(n)
		n.Network.ChainID++
	}
	for name, test := range map[string]struct {
		nodes changes
		want  uint64
	}{
		"one of three has missed a fork": {changes{justifying(90), healthy, healthy}, 99},
		"it has only just missed it":     {changes{justifying(98), healthy, healthy}, 99},
		"one of two has missed it":       {changes{justifying(90), healthy}, 99},
		"and another hangs": {
			changes{justifying(90), healthy, justifyingWith(99, beacontest.Faults{Hangs: true})}, 99,
		},
		"and others are stuck":         {changes{justifying(90), healthy, stuck, stuck}, 99},
		"the chain stalls":             {changes{justifying(90), justifying(90), justifying(90)}, 90},
		"it stalls after a split":      {changes{justifying(95), justifying(90), justifying(90)}, 90},
		"both of two chains stall":     {changes{justifying(95), justifying(90)}, 90},
		"only a foreign one is higher": {changes{justifying(90), foreign}, 90},
		"only an optimistic one is higher": {
			changes{justifying(90), justifyingWith(99, beacontest.Faults{Optimistic: true})}, 90,
		},
	} {
		for first := range test.nodes {
			t.Run(fmt.Sprint(name, ", beginning with node ", first), func(t *testing.T) {
				t.Parallel()
				timetest.Run(t, func(t *testing.T) {
					cfg, _ := configOf(t, slices.Concat(test.nodes[first:], test.nodes[:first]))
					require.Equal(t, test.want, watchedFinality(t, cfg).Justified)
					require.Equal(t, test.want, secondOpinion(t, cfg))
				})
			})
		}
	}
}

func TestHealthyChainNeedsNoSecondOpinion(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		cfg, nodes := configOf(t, []func(*beacontest.Node){justifying(99), justifying(90)})
		require.EqualValues(t, 99, watchedFinality(t, cfg).Justified)
		require.Empty(t, nodes["node1"].Take("/finality_checkpoints"))
	})
}
