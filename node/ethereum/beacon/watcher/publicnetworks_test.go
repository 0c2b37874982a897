package watcher

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestSkippingTheCheckIsAdvisedOnlyOnCustomNetworks(t *testing.T) {
	t.Parallel()
	roots := map[string]string{
		"custom":  hex.EncodeToString(simNetwork.GenesisValidatorsRoot[:]),
		"unknown": strings.Repeat("00", 32),
		"gnosis":  "f5dcb5564e829aab27264b9becd5dfaa017085611224cb3036f573368dbb9d47",
		"chiado":  "9d642dac73058fbf39c0ae41ab1e34e4d889043cb199851ded7095bc99eb4c1e",
	}
	for _, name := range validator.NetworkNames() {
		public, err := validator.NetworkByName(name)
		require.NoError(t, err)
		roots[name] = hex.EncodeToString(public.GenesisValidatorsRoot[:])
	}
	fewVote := func(_, i uint64) bool { return i >= 10 }
	obstacles := map[string]func(*testing.T, func(*watched)) string{
		"restore without blocks": func(t *testing.T, onNetwork func(*watched)) string {
			t.Helper()
			w := newRestored(t, "remote")
			onNetwork(w)
			w.noBlock = map[uint64]bool{42: true, 43: true, 44: true, 45: true, 46: true, 47: true, 48: true}
			w.until(12)
			require.Equal(t, w.watcher.mayWaitForOurKeys(), w.watcher.Summary().Standstill != nil)
			require.ErrorIs(t, w.checkRestored(), ErrRunning)
			return w.checkRestored().Error()
		},
		"restore with few votes": func(t *testing.T, onNetwork func(*watched)) string {
			t.Helper()
			w := newRestored(t, "remote")
			onNetwork(w)
			w.attests = fewVote
			w.until(12)
			w.nextSlot()
			require.ErrorContains(t, w.checkRestored(), "validators voted on this chain")
			return w.checkRestored().Error()
		},
		"quarantine with few votes": func(t *testing.T, onNetwork func(*watched)) string {
			t.Helper()
			w := newWatched(t, 1)
			onNetwork(w)
			w.attests = fewVote
			w.confirm(true)
			w.until(15)
			require.Contains(t, w.watcher.Summary().Problem, "validators voted on this chain")
			return w.watcher.Summary().Problem
		},
	}
	for network, text := range roots {
		root, err := hex.DecodeString(text)
		require.NoError(t, err)
		for name, advice := range obstacles {
			t.Run(network+"/"+name, func(t *testing.T) {
				t.Parallel()
				got := advice(t, func(w *watched) {
					w.watcher.nodes.Config.Network.GenesisValidatorsRoot = [32]byte(root)
				})
				require.Equal(t, network == "custom", strings.Contains(got, "--without-chain-check"), got)
			})
		}
	}
}
