package beacon

import (
	"net/http"
	"testing"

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
			bad, good := newServer(t), newServer(t)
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
