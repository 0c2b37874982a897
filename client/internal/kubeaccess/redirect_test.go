package kubeaccess

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/contexts"
	"github.com/keysteward/keysteward/node/test/redirecttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

func TestKubeconfigFollowsNoRedirect(t *testing.T) {
	t.Parallel()
	path := texttest.File(t, string(redirecttest.Kubeconfig(t)))
	release, err := Open(contexts.Kubernetes{Kubeconfig: path, Context: "c", Namespace: "keys", Release: "ks"})
	require.NoError(t, err)
	_, err = release.Servers(t.Context())
	require.ErrorContains(t, err, "redirects to")
	_, err = release.dial(t.Context(), "tcp", "ks-0.test:8200")
	require.Error(t, err)
}
