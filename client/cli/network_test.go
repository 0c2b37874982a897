package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

func TestSetNetworkNeedsConfirmation(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	got := sh.run(t, "cluster", "set-network", "hoodi")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "have no stake on another network")
	require.NotContains(t, sh.run(t, "cluster", "status", "-o", "json").out, "560048")

	got = sh.run(t, "cluster", "set-network", "hoodi", "--yes")
	require.Zero(t, got.code, got.err)
	require.Contains(t, sh.run(t, "cluster", "status", "-o", "json").out, "560048")

	for _, args := range [][]string{
		{},
		{"goerli"},
		{"hoodi", "--genesis-time", "5"},
		{"--genesis-time", "0"},
		{"hoodi", "--chain-id", "1"},
		{"--chain-id", "560048", "--genesis-validators-root", ""},
		{"--chain-id", "0", "--genesis-validators-root", "0x01"},
	} {
		require.Equal(t, ExitUsage,
			sh.run(t, append([]string{"cluster", "set-network", "--yes"}, args...)...).code, args)
	}
}
