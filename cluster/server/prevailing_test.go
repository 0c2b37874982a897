package server

import (
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
)

func TestAPIGetsASecondOpinionOnTheJustifiedEpoch(t *testing.T) {
	t.Parallel()
	minority := minimalBeaconNode(t)
	healthy := minimalBeaconNode(t)
	healthy.Set(func(n *beacontest.Node) { n.FinalizedEpoch = 8 })
	o := &options{}
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	o.bind(f)
	require.NoError(t, f.Parse([]string{
		"--data-dir", t.TempDir(), "--network", "custom", "--beacon-api", minority.URL, "--beacon-api", healthy.URL,
	}))
	require.NoError(t, o.learnNetwork(t.Context()))
	var api validators.Config
	require.NoError(t, o.addBeacon(&api, nil))
	// On a busy machine, an answer can come too late to count.
	require.Eventually(t, func() bool {
		return api.PrevailingJustified(t.Context(), 6, 0) == 9
	}, time.Minute, time.Millisecond)
}
