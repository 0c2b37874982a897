package client

import (
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

// gatewayBodies are errors of other programs, some of which resemble Keysteward's.
var gatewayBodies = []string{
	"", "404 page not found", `{"message":"no Route matched"}`, `{"type":"not-the-holder"}`,
	`{"type":"not-found","title":"Not Found","status":404}`, `{"type":"about:blank","status":404,"requestId":"1"}`,
	`{"type":"https://gateway.example/no-route","status":404,"requestId":"1"}`,
}

// behindGateway returns a cluster whose first requests are answered by a gateway.
func behindGateway(t *testing.T, requests int64, status int, body string) *clienttest.Cluster {
	t.Helper()
	cluster := clienttest.Start(t, 1)
	var asked atomic.Int64
	cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		if asked.Add(1) > requests {
			return false
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
		return true
	}
	return cluster
}

func TestErrorOfAGatewayIsAnOutage(t *testing.T) {
	t.Parallel()
	for _, status := range []int{302, 400, 401, 403, 404, 409, 500, 503, 524} {
		for _, body := range gatewayBodies {
			c, _ := connect(t, behindGateway(t, 1<<30, status, body))
			_, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
			require.ErrorIs(t, err, ErrUnavailable, "%d %s", status, body)
			require.ErrorContains(t, err, "something other than Keysteward")
			require.Equal(t, status == 500 || status == 524, errors.Is(err, ErrOutcomeUnknown), "%v", err)
			require.NotErrorIs(t, markRefused(err, false), ErrRefused)

			lease, err := c.RenewLease(t.Context(), "default", "a", "u", true)
			require.ErrorIs(t, err, ErrUnavailable)
			require.False(t, IsType(err, TypeNotTheHolder))
			require.Zero(t, lease)
		}
	}
}

func TestGatewayStatus202IsNoPendingKubeconfig(t *testing.T) {
	t.Parallel()
	c, _ := connect(t, behindGateway(t, 1<<30, http.StatusAccepted, "{}"))
	_, err := c.Kubeconfig(t.Context(), KubeconfigOptions{Project: "p", Cloud: "c"})
	require.ErrorIs(t, err, ErrAnswer)
	require.ErrorContains(t, err, "something other than Keysteward")
}

func TestPodOutlastsTheErrorsOfAGateway(t *testing.T) {
	t.Parallel()
	c, _ := connect(t, behindGateway(t, 3, http.StatusNotFound, "404 page not found"))
	set, err := c.AllocateKeys(t.Context(), AllocateOptions{Namespace: "default", Pod: "a", PodUID: "u", Keys: 1}, nil)
	require.NoError(t, err)
	set.Zero()

	c, _ = connect(t, behindGateway(t, 3, http.StatusNotFound, "404 page not found"))
	_, err = c.RenewLease(t.Context(), "default", "a", "u", true)
	require.True(t, IsType(err, TypeLeasesOff), "the cluster has the last word: %v", err)
}

func TestCertificateSerialRequestHasAKnownOutcome(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(http.ResponseWriter){
		"bad gateway": func(w http.ResponseWriter) { w.WriteHeader(http.StatusBadGateway) },
		"no answer":   func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
	} {
		cluster := clienttest.Start(t, 1)
		cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
			fail(w)
			return true
		}
		c, _ := connect(t, cluster)
		_, err := c.CertificateSerial(t.Context(), KubeconfigOptions{Project: "p", Cloud: "c", Reference: "r"})
		require.ErrorIs(t, err, ErrUnavailable, name)
		require.NotErrorIs(t, err, ErrOutcomeUnknown, name)
	}
}
