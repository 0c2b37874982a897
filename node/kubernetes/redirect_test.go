package kubernetes

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
	"github.com/keysteward/keysteward/node/test/redirecttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

func TestTokensFollowNoRedirect(t *testing.T) {
	t.Parallel()
	config, err := Config(texttest.File(t, string(redirecttest.Kubeconfig(t))), nil)
	require.NoError(t, err)
	reviewer, err := NewReviewer(config, audience, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	_, err = reviewer.Review(t.Context(), "token-of-a-pod")
	require.ErrorIs(t, err, podtoken.ErrUnavailable)
	require.ErrorContains(t, err, "redirects to")
}
