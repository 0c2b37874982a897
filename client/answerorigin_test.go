package client

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

// fixedAnswer is what a server answers to every request. An empty cluster leaves that header out.
type fixedAnswer struct {
	status        int
	cluster, body string
}

func (a fixedAnswer) client(t *testing.T) (*Client, *clienttest.Cluster) {
	t.Helper()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Del(wire.ClusterHeader)
		if a.cluster != "" {
			w.Header().Set(wire.ClusterHeader, a.cluster)
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(a.status)
		_, _ = io.WriteString(w, a.body)
		return true
	}
	c, _ := connect(t, cluster)
	return c, cluster
}

func TestRefusalCountsOnlyIfKeystewardSentIt(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		cluster, fields string
		refused         bool
	}{
		"names its cluster":           {cluster: "c", fields: `"title":"x"`, refused: true},
		"has status and ID":           {fields: `"status":403,"requestId":"1"`, refused: true},
		"has another status":          {fields: `"status":404,"requestId":"1"`},
		"has a field of its own kind": {fields: `"status":403,"requestId":"1","title":5`},
	} {
		body := `{"type":"forbidden",` + tc.fields + `}`
		c, _ := fixedAnswer{http.StatusForbidden, tc.cluster, body}.client(t)
		_, err := c.Health(t.Context(), HealthFilter{})
		require.Equal(t, tc.refused, IsType(err, "forbidden"), "%s: %v", name, err)
		require.Equal(t, !tc.refused, errors.Is(err, ErrUnavailable), "%s: %v", name, err)
	}
}

func TestKubeconfigIsPendingOnlyWithAClusterOrStep(t *testing.T) {
	t.Parallel()
	for _, answer := range []fixedAnswer{
		{http.StatusAccepted, "c", `{}`},
		{http.StatusAccepted, "", `{"step":"approval"}`},
	} {
		c, _ := answer.client(t)
		_, err := c.Kubeconfig(t.Context(), KubeconfigOptions{Project: "p", Cloud: "c"})
		var pending *KubeconfigPendingError
		require.ErrorAs(t, err, &pending, "%+v", answer)
	}
}

func TestWrongKubeconfigOfAClusterIsNotBlamedOnAGateway(t *testing.T) {
	t.Parallel()
	c, _ := fixedAnswer{http.StatusOK, "c", `{}`}.client(t)
	_, err := c.Kubeconfig(t.Context(), KubeconfigOptions{Project: "p", Cloud: "c"})
	require.ErrorIs(t, err, ErrAnswer)
	require.NotContains(t, err.Error(), "something other than Keysteward")
}

func TestReadOutlastsAGatewayThatIsBrieflyUnavailable(t *testing.T) {
	t.Parallel()
	c, _ := connect(t, behindGateway(t, 2, http.StatusServiceUnavailable, "no healthy upstream"))
	_, err := c.Health(t.Context(), HealthFilter{})
	require.NoError(t, err)
}

func TestOutcomeIsUnknownOnlyIfAChangeMayHaveBeenMade(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		method    string
		status    int
		uncertain bool
	}{
		{http.MethodPost, http.StatusBadGateway, true},
		{http.MethodPost, http.StatusGatewayTimeout, true},
		{http.MethodPost, http.StatusInternalServerError, false},
		{http.MethodHead, http.StatusBadGateway, false},
	} {
		state := &callState{call: call{method: tc.method}}
		state.record("server", reply{}, &Problem{Type: "of-keysteward", Status: tc.status})
		require.Equal(t, tc.uncertain, state.uncertain, "%+v", tc)
	}
}

func TestGatewayErrorKeepsItsMeaning(t *testing.T) {
	t.Parallel()
	for _, meaning := range []error{ErrUnavailable, ErrOutcomeUnknown} {
		err := fmt.Errorf("%w: %w", meaning, &Problem{Type: typeBlank})
		state := &callState{call: call{method: http.MethodPost}}
		require.Same(t, err, state.asOutage(err))
	}
}

func TestAllocationIsRefusedOnlyByAPermanentError(t *testing.T) {
	t.Parallel()
	for status, refused := range map[int]bool{
		http.StatusForbidden:         true,
		http.StatusTemporaryRedirect: false,
		http.StatusTooManyRequests:   false,
	} {
		err := markRefused(&Problem{Type: "of-keysteward", Status: status}, false)
		require.Equal(t, refused, errors.Is(err, ErrRefused), status)
	}
}
