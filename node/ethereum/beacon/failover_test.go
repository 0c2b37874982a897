package beacon

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestNextBeaconNodeTakesOver(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*server){
		"down":            func(s *server) { s.Close() },
		"syncing":         func(s *server) { s.isSyncing = true },
		"optimistic":      func(s *server) { s.optimistic = true },
		"another network": func(s *server) { s.network.ChainID++ },
		"overloaded":      func(s *server) { s.refuse = func([]string) int { return http.StatusServiceUnavailable } },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, keys := newCluster(t, 2)
			bad := newServer(t)
			good := newServer(t)
			bad.stake(keys[1], "exited_unslashed")
			good.stake(keys[0], "exited_unslashed")
			bad.set(fault)
			d, _ := newController(t, bad, func(cfg *Config) { cfg.Fallbacks = []string{good.URL} })
			require.NoError(t, d.sweep(t.Context(), c))
			require.Equal(t, fsm.RetiredExited, c.reason(keys[0]))
			require.Empty(t, c.reason(keys[1]), "the faulty node was believed")
			bad.count("")
			require.NoError(t, d.sweep(t.Context(), c))
			require.Zero(t, bad.count(""), "the second node keeps serving")

			e, err := NewExits(Config{URL: bad.URL, Fallbacks: []string{good.URL}, Network: testNetwork, HTTP: good.Client()})
			require.NoError(t, err)
			v, err := e.Validator(t.Context(), validator.PublicKey(keys[0]))
			require.NoError(t, err)
			require.Equal(t, "exited_unslashed", v.Status)
			good.Close()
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
	d, _ := newController(t, serving, func(cfg *Config) { cfg.Fallbacks = []string{standby.URL} })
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
