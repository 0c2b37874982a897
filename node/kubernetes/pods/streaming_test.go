//go:build integration

package pods

import (
	"log/slog"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/test/logtest"
)

// Without resourceVersionMatch a real API server rejects a streaming list with 422, as one without
// the feature WatchList does.
func TestFallbackFromStreamingListsIsSilent(t *testing.T) {
	t.Parallel()
	var rejected atomic.Int32
	log := &logtest.Log{}
	w := newState(t, 1).watch(kubetest.Start(t).Admin, func(c *Config) {
		c.Logger = slog.New(slog.NewTextHandler(log, nil))
		c.wrapTransport = func(next http.RoundTripper) http.RoundTripper {
			return roundTrip(func(r *http.Request) (*http.Response, error) {
				r = r.Clone(r.Context())
				query := r.URL.Query()
				query.Del("resourceVersionMatch")
				r.URL.RawQuery = query.Encode()
				response, err := next.RoundTrip(r)
				if err == nil && response.StatusCode == http.StatusUnprocessableEntity {
					rejected.Add(1)
				}
				return response, err
			})
		}
	})
	awaitSynced(t, w)
	require.Positive(t, rejected.Load())
	require.NotContains(t, log.String(), "watch failed")
}
