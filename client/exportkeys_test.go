package client

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestExportReportsAClusterThatIsNotBootstrapped(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		_, _ = w.Write([]byte(`{"clusterId":""}`))
		return true
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	c, _ := connect(t, cluster, func(config *Config) { config.Trouble = cancel })
	_, err := c.ExportKeys(ctx, []validator.PublicKey{{1}}, ExportOptions{ID: "export"})
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorIs(t, context.Cause(ctx), errNotBootstrapped)
}
