package servertest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
)

func TestCloudMemoryInMillibytesGetsARemark(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	require.Equal(t, http.StatusOK, h.changeCloud(`"defaultLimits":{"cpu":"500m","memory":"512m"}`))
	remarks := h.act("update").Clusters[0].Remarks
	require.NotNil(t, remarks)
	require.Contains(t, strings.Join(*remarks, "\n"), "defaultLimits: memory: 512m means 0.512 bytes")
}

func TestRefusalOfEmptyLabelsAdvisesWhatKeepsThem(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	require.Equal(t, http.StatusOK, h.changeCloud(`"labels":{"pod-security.kubernetes.io/enforce":"baseline"}`))
	const cloud = `{"metadata":{"name":"c"},"spec":{"namespace":"ns","user":{"userName":"jane"},"labels":{}}}`
	refusal := h.do(access.RoleAdmin, http.MethodPut, cloudUnderTest, cloud).Body.String()
	require.Contains(t, refusal, "send all labels that the cloud should keep")
	require.NotContains(t, refusal, "omit")
}
