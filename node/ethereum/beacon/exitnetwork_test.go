package beacon

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestEveryExitChecksTheNetworkWithOneRequest(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*beacontest.Node){
		"another genesis": func(n *beacontest.Node) { n.Network.ForkVersion[0]++ },
		"another chain ID": func(n *beacontest.Node) {
			n.Network.ChainID++
			n.GenesisTime++
		},
		"only another chain ID, a slot later": func(n *beacontest.Node) {
			n.Network.ChainID++
			time.Sleep(12 * time.Second) //nolint:forbidigo // virtual time
		},
	} {
		timetest.Run(t, func(t *testing.T) {
			n := beacontest.New(t, testNetwork)
			e, err := NewExits(
				beaconapi.Config{URL: "http://beacon.test", Network: testNetwork, HTTP: &http.Client{Transport: n}})
			require.NoError(t, err)
			const exits = 10
			for i := range uint64(exits) {
				require.NoError(t, e.Submit(t.Context(), Exit{ValidatorIndex: i}))
			}
			require.Len(t, n.Take(""), 1+2*exits)

			n.Set(change)
			for range 2 {
				require.ErrorIs(t, e.Submit(t.Context(), Exit{ValidatorIndex: exits}), beaconapi.ErrForeign, name)
			}
			require.Empty(t, n.Take("/voluntary_exits"), name)
		})
	}
}
