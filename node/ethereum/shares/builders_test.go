package shares

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestDefaultAuthDataIsTheCanonicalHost(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"https://0xab@Relay.Example:8443/a?b": "relay.example",
		"http://192.0.2.1:18550":              "192.0.2.1",
		"http://[2001:DB8:0::0007]:18550":     "[2001:db8::7]",
		"http://[0:0:0:0:0:0:0:1]":            "[::1]",
		"http://[fe80::1%25eth0]":             "[fe80::1]",
		"http://[::ffff:192.0.2.1]":           "[::ffff:c000:201]",
	} {
		require.Equal(t, want, string(AuthDataOf(&fsmpb.Builder{Url: url})), url)
	}
}

func TestPodsGetNoDisputedBuilder(t *testing.T) {
	t.Parallel()
	pool := &fsmpb.Pool{
		Settings: &fsmpb.PoolSettings{
			Bidding: &fsmpb.Bidding{Builders: []*fsmpb.Builder{{Url: "https://removed.example"}}},
		},
		Disputed: &fsmpb.DisputedPool{Discarded: &fsmpb.PoolSettings{Bidding: &fsmpb.Bidding{}}},
	}
	require.Empty(t, new(Shares).shareOf(pool).BuilderConfig)
}
