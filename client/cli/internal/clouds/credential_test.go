package clouds

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/credential"
)

func TestRedirectToAnotherServerCountsAsAnOutage(t *testing.T) {
	t.Parallel()
	err := fmt.Errorf("kubeconfig: %w", client.ErrRedirect)
	require.Equal(t, credential.Away, classifyError(err))
}
