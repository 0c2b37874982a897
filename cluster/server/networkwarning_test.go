package server

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNetworksWithoutOpenDepositsWarn(t *testing.T) {
	t.Parallel()
	warnings := func(network string) string {
		var log strings.Builder
		o := &options{deposits: depositOptions{network: network}}
		o.warn(slog.New(slog.NewTextHandler(&log, nil)))
		return log.String()
	}
	require.Contains(t, warnings("holesky"), "shut down")
	require.Contains(t, warnings("sepolia"), "gating token")
	require.NotContains(t, warnings("hoodi"), "network")
}
