//go:build integration

package kubetest

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
)

func TestGatewayPassesConcurrentRefusedLogins(t *testing.T) {
	t.Parallel()
	c := Start(t)
	address, _ := c.Gateway(t, func() bool { return true })
	config := rest.AnonymousClientConfig(c.Admin)
	config.BearerToken = "unknown"
	caller, err := rest.HTTPClientFor(config)
	require.NoError(t, err)
	logIn := func() {
		url := address + "/apis/authentication.k8s.io/v1/selfsubjectreviews"
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader("{}"))
		request.Close = true
		response, err := caller.Do(request)
		if assert.NoError(t, err) {
			assert.Equal(t, http.StatusUnauthorized, response.StatusCode)
			assert.NoError(t, response.Body.Close())
		}
	}
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			for range 25 {
				logIn()
			}
		})
	}
	callers.Wait()
}
