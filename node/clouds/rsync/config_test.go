package rsync

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/clouds/certificate"
)

func TestInvalidConfig(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		field  string
		change func(*Config)
	}{
		{"", func(c *Config) {
			c.Address = "[::1]:1"
			c.TLS = &TLS{}
		}},
		{"address", func(c *Config) { c.Address = "rsync" }},
		{"address", func(c *Config) { c.Address = "rsync:65536" }},
		{"address", func(c *Config) { c.Address = "secret@rsync:1" }},
		{"etcdEndpoints", func(c *Config) { c.EtcdEndpoints = nil }},
		{"etcdEndpoints", func(c *Config) { c.EtcdEndpoints[0] = "https://etcd:2379" }},
		{"etcdEndpoints", func(c *Config) { c.EtcdEndpoints = slices.Repeat(c.EtcdEndpoints, 10) }},
		{"etcdUser", func(c *Config) { c.EtcdPassword = "secret" }},
		{"tls", func(c *Config) { c.TLS = &TLS{CA: "secret"} }},
		{"etcdTls", func(c *Config) { c.EtcdTLS = &TLS{Key: "secret"} }},
	} {
		config := Config{Address: "rsync:9031", EtcdEndpoints: []string{"etcd:2379"}}
		c.change(&config)
		field, err := config.Check()
		require.Equal(t, c.field, field, config)
		require.NotContains(t, fmt.Sprint(err), "secret")
	}
}

func TestCSRForAnotherIdentityIsNotAdded(t *testing.T) {
	t.Parallel()
	key, err := certificate.GenerateKey(certificate.ECDSAP256)
	require.NoError(t, err)
	request, err := certificate.Request(key, "alice:1")
	require.NoError(t, err)
	var c Context
	require.ErrorIs(t,
		c.AddRequest(certificate.Wanted{Name: "n", Request: request, SPKI: key.SPKI(), CommonName: "bob:1"}),
		certificate.ErrRequest)
	require.Empty(t, c.Resources)
	require.NoError(t, c.AddRequest(certificate.Wanted{
		Name: "n", Request: request, SPKI: key.SPKI(), CommonName: "alice:1",
	}))
}
