package clouds

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/redirecttest"
)

func TestCredentialsFollowNoRedirect(t *testing.T) {
	t.Parallel()
	c, err := connect(redirecttest.Kubeconfig(t), "id", &Config{})
	require.NoError(t, err)
	defer c.close()
	_, err = c.core.Read(t.Context(), "/version", "application/json")
	require.Equal(t, CodeUnreachable, explain(err).code)
	require.Contains(t, explain(err).detail, "redirects to")

	err = c.authenticateAt(t.Context(), c.cluster.Server, time.Minute,
		credential{user: "jane", token: "token-of-a-user"})
	require.False(t, isAcceptedOrRefused(err))
	require.False(t, hasNoRoute(c.cluster.Server, err))
}
