package servertest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCloudMemoryInMillibytesGetsARemark(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	require.Equal(t, http.StatusOK, h.changeCloud(`"defaultLimits":{"cpu":"500m","memory":"512m"}`))
	remarks := h.act("update").Clusters[0].Remarks
	require.NotNil(t, remarks)
	require.Contains(t, strings.Join(*remarks, "\n"), "defaultLimits: memory: 512m means 0.512 bytes")
}
