package node

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestInvalidConfigIsRejected(t *testing.T) {
	t.Parallel()
	good := Config{Name: "n1", RaftAdvertise: "127.0.0.1:1", Sealer: &fakeSealer{}}
	c := good
	require.NoError(t, c.complete())
	require.Equal(t, DefaultHeartbeatTimeout, c.HeartbeatTimeout)
	slow := good
	slow.HeartbeatTimeout = 2 * time.Second
	require.NoError(t, slow.complete())
	require.Equal(t, 2*time.Second, slow.ElectionTimeout)
	require.Equal(t, 2*time.Second, slow.LeaseTimeout)
	require.NotNil(t, c.Logger)
	for name, spoil := range map[string]func(*Config){
		"no name":             func(c *Config) { c.Name = "" },
		"name with @":         func(c *Config) { c.Name = "n@1" },
		"name with newline":   func(c *Config) { c.Name = "n1\n" },
		"name with slash":     func(c *Config) { c.Name = "../n" },
		"long name":           func(c *Config) { c.Name = strings.Repeat("n", maxNameBytes+1) },
		"no address":          func(c *Config) { c.RaftAdvertise = "" },
		"no sealer":           func(c *Config) { c.Sealer = nil },
		"long lease":          func(c *Config) { c.LeaseTimeout = DefaultHeartbeatTimeout + 1 },
		"hasty election":      func(c *Config) { c.ElectionTimeout = DefaultHeartbeatTimeout - 1 },
		"time that runs back": func(c *Config) { c.TickInterval = -1 },
		"negative time-out":   func(c *Config) { c.CommitTimeout = -1 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := good
			spoil(&c)
			require.Error(t, c.complete())
		})
	}
}
