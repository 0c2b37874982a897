package beacon

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestNextBeaconNodeTakesOver(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*server){
		"down":            func(s *server) { s.Close() },
		"syncing":         func(s *server) { s.Syncing = true },
		"optimistic":      func(s *server) { s.OptimisticAnswers = true },
		"another network": func(s *server) { s.Network.ChainID++ },
		"standing still":  func(s *server) { s.Lag = 4 },
		"overloaded": func(s *server) {
			s.Intercept = beacontest.Refuse("/validators", http.StatusServiceUnavailable)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, keys := newCluster(t, 2)
			bad := newServer(t)
			good := newServer(t)
			bad.Stake(keys[1], "exited_unslashed")
			good.Stake(keys[0], "exited_unslashed")
			bad.Set(fault)
			d, _ := newController(t, bad, func(cfg *beaconapi.Config) { cfg.Fallbacks = []string{good.URL} })
			require.NoError(t, d.scanKeys(t.Context(), c))
			require.Equal(t, fsm.RetiredExited, c.reason(keys[0]))
			require.Empty(t, c.reason(keys[1]), "the faulty node was believed")
			bad.Take("")
			require.NoError(t, d.scanKeys(t.Context(), c))
			require.Empty(t, bad.Take(""), "the second node keeps serving")

			e, err := NewExits(beaconapi.Config{
				URL:       bad.URL,
				Fallbacks: []string{good.URL},
				Network:   testNetwork,
				HTTP:      good.Client(),
			})
			require.NoError(t, err)
			v, err := e.Validator(t.Context(), validator.PublicKey(keys[0]))
			require.NoError(t, err)
			require.Equal(t, "exited_unslashed", v.Status)
			good.Close()
			// A node that only lags would still be used as the last resort, so it must now be
			// syncing.
			bad.Set(func(s *server) { s.Syncing = s.Syncing || s.Lag > 0 })
			_, err = e.Validator(t.Context(), validator.PublicKey(keys[0]))
			require.ErrorContains(t, err, bad.Listener.Addr().String())
			require.ErrorContains(t, err, good.Listener.Addr().String())
		})
	}
}

func TestUnusableBeaconNodesAreReported(t *testing.T) {
	t.Parallel()
	serving := newServer(t)
	standby := newServer(t)
	standby.Close()
	d, _ := newController(t, serving, func(cfg *beaconapi.Config) { cfg.Fallbacks = []string{standby.URL} })
	ctx, cancel := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	watching.Go(func() { d.Watch(ctx) })
	require.Eventually(t, func() bool { _, usable := d.Problems(); return usable == 1 }, time.Minute, time.Millisecond)
	problems, _ := d.Problems()
	require.Equal(t, standby.Listener.Addr().String(), problems[0].Host)
	cancel()
	watching.Wait()
	problems, _ = d.Problems()
	require.Empty(t, problems, "only a leader reports them")
}

func TestBeaconNodeThatChangesItsNetworkIsNamed(t *testing.T) {
	t.Parallel()
	// A node whose head fits is found by the check that each epoch has.
	for slotsAhead, within := range map[uint64]time.Duration{1000: probeInterval, 0: 32 * probeInterval} {
		timetest.Run(t, func(t *testing.T) {
			first, second := beacontest.New(t, ownNetwork), beacontest.New(t, ownNetwork)
			for _, n := range []*beacontest.Node{first, second} {
				n.GenesisTime = time.Now().Unix() - 12*int64(n.HeadSlot)
				n.Spec["SECONDS_PER_SLOT"] = "12"
			}
			d, err := New(beaconapi.Config{
				URL: "http://first", Fallbacks: []string{"http://second"}, Network: ownNetwork,
				HTTP: &http.Client{Transport: nodesByHost{"first": first, "second": second}},
			})
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			var watching sync.WaitGroup
			defer watching.Wait()
			defer cancel()
			watching.Go(func() { d.Watch(ctx) })
			require.NoError(t, sleep.For(ctx, time.Second))
			second.Set(func(n *beacontest.Node) {
				n.HeadSlot += slotsAhead
				n.Network.ChainID++
			})
			require.NoError(t, sleep.For(ctx, within))
			problems, _ := d.Problems()
			require.NotEmpty(t, problems)
			require.Contains(t, problems[len(problems)-1].Detail, "another network")
		})
	}
}

func TestBeaconNodesAreRatedByTheirHeads(t *testing.T) {
	t.Parallel()
	const present = 100
	clock := beaconapi.Clock{Genesis: time.Unix(0, 0), Slot: time.Second, PerEpoch: 8}
	for name, c := range map[string]struct {
		first, second uint64 // The second does not answer if it is 0.
		named         bool
	}{
		"a little behind":       {97, 100, false},
		"behind the other":      {96, 100, true},
		"equally behind":        {50, 50, false},
		"alone":                 {92, 0, false},
		"alone, and very early": {120, 0, false},
		"alone, and behind":     {91, 0, true},
	} {
		first := &beaconapi.Client{}
		heads := &beaconapi.Heads{
			Slots: map[*beaconapi.Client]uint64{first: c.first},
			Best:  max(c.first, c.second),
			At:    clock.TimeOf(present),
		}
		if c.second > 0 {
			heads.Slots[&beaconapi.Client{}] = c.second
		}
		require.Equal(t, c.named, checkHead(heads, first, clock) != nil, name)
	}
}

func TestBeaconNodeThatIsBehindIsNamedAndUsedLast(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 1)
	stuck := newServer(t)
	healthy := newServer(t)
	foreign := newServer(t)
	stuck.Set(func(s *server) { s.Lag = 50 })
	foreign.Set(func(s *server) {
		s.HeadSlot += 1000
		s.Network.ChainID++
	})
	stuck.Stake(keys[0], "pending_queued")
	d, _ := newController(t, stuck, func(cfg *beaconapi.Config) { cfg.Fallbacks = []string{healthy.URL, foreign.URL} })
	ctx, cancel := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	watching.Go(func() { d.Watch(ctx) })
	require.Eventually(t, func() bool { _, usable := d.Problems(); return usable == 1 }, time.Minute, time.Millisecond)
	problems, _ := d.Problems()
	const detail = "its head is at slot 49, but another beacon node is at slot 99"
	require.Equal(t, Problem{Host: stuck.Listener.Addr().String(), Detail: detail, Behind: true}, problems[0])

	healthy.Close()
	require.NoError(t, d.scanKeys(t.Context(), c))
	require.Equal(t, "pending_queued", c.status(keys[0]))
}
