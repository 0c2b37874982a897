//go:build e2e

package e2e

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

// followersForward calls a follower with a token that Kubernetes has issued for a pod. The leader
// must grant exactly that pod's rights.
func followersForward(t *testing.T, s *kubeCluster) {
	t.Helper()
	keys := s.awaitAgreement(t)
	follower := "keysteward-0"
	if s.leader(t, "").Name == follower {
		follower = "keysteward-1"
	}
	address := net.JoinHostPort(s.pod(t, system, follower).Status.PodIP, "8200")
	token := s.kubectl(t, "create", "token", "validator", "-n", validators, "--audience=keysteward",
		"--bound-object-kind=Pod", "--bound-object-name=validators-0")
	transport := &http.Transport{TLSClientConfig: s.apiTLS(t), ResponseHeaderTimeout: commandTime}
	defer transport.CloseIdleConnections()
	get := func(pod string, forward bool, wantStatus int) string {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet,
			"https://"+address+"/v1/allocations/validators/"+pod, nil)
		require.NoError(t, err)
		request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
		if forward {
			request.Header.Set(wire.ForwardHeader, "true")
		}
		response, err := transport.RoundTrip(request)
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.Equal(t, wantStatus, response.StatusCode, "%s", body)
		return string(body)
	}
	get("validators-0", false, http.StatusTemporaryRedirect)
	require.Contains(t, get("validators-0", true, http.StatusOK), keys["validators-0"][0])
	get("validators-1", true, http.StatusForbidden)
}
