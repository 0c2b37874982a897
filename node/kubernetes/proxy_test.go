package kubernetes

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/node/reload"
)

func TestOwnAPIServerIsReachedWithoutAProxy(t *testing.T) {
	t.Parallel()
	config, err := configFromPod(func() (*rest.Config, error) {
		return &rest.Config{Host: "https://10.0.0.1:443"}, nil
	}, new(reload.Files))
	require.NoError(t, err)
	require.NotNil(t, config.Proxy, "client-go would take the proxy from the environment")
	proxy, err := config.Proxy(nil)
	require.NoError(t, err)
	require.Nil(t, proxy)
}
