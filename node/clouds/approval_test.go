package clouds

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
)

type tripper func(*http.Request) (*http.Response, error)

func (f tripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestCSRApprovalAtTheLastAttemptCounts(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.registerText(clusterName(0), kubetest.NewSimulated(t).Start(), false)
	var approvals, creations atomic.Int32
	s.lead(func(c *Config) {
		c.wrapTransport = func(next http.RoundTripper) http.RoundTripper {
			return tripper(func(r *http.Request) (*http.Response, error) {
				if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/certificatesigningrequests") {
					creations.Add(1)
				}
				if strings.HasSuffix(r.URL.Path, "/approval") && approvals.Add(1) < maxApprovalAttempts {
					conflict := httptest.NewRecorder()
					conflict.WriteHeader(http.StatusConflict)
					return conflict.Result(), nil
				}
				return next.RoundTrip(r)
			})
		}
	})
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	require.EqualValues(t, maxApprovalAttempts, approvals.Load())
	require.EqualValues(t, 1, creations.Load(), "the task should not fail and begin again")
}
