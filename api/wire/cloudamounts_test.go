package wire

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestImplausibleAmountsAreDetected(t *testing.T) {
	t.Parallel()
	warns := func(text string) []string {
		name, amount, _ := strings.Cut(text, "=")
		return AmountWarnings("here", map[string]string{name: amount})
	}
	for _, text := range []string{
		"memory=512", "limits.memory=4000m", "requests.storage=10", "ephemeral-storage=0.5", "hugepages-2Mi=100m",
		"fast.storageclass.storage.k8s.io/requests.storage=500m", "cpu=500M", "limits.cpu=2Gi",
	} {
		require.Len(t, warns(text), 1, text)
	}
	for _, text := range []string{
		"cpu=500m", "limits.cpu=2k", "cpu=4", "memory=1.5Gi", "memory=512M", "memory=536870912",
		"memory=1181116006400m", "memory=129e6",
		"requests.storage=0", "pods=20", "requests.nvidia.com/gpu=1",
		"requests.example.com/memory=2", "memory=", "memory=.",
	} {
		require.Empty(t, warns(text), text)
	}
	require.Equal(t, []string{
		"here: memory: 512m means 0.512 bytes: write 512Mi for mebibytes, or 512Gi for gibibytes",
	}, warns("memory=512m"))
}
