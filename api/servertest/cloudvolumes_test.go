package servertest

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
)

func TestOnlyAWrittenFalseOrdersTheDeletionOfVolumes(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	read := func() string { return h.do(access.RoleViewer, http.MethodGet, cloudUnderTest, "").Body.String() }
	ordered := func() bool { return h.node.View().Cloud("p", "c").GetDeleteNamespace() }
	require.Equal(t, http.StatusOK, h.do(access.RoleOperator, http.MethodPut, cloudUnderTest, read()).Code)
	require.False(t, ordered(), "what was read was sent back")
	for _, fields := range []string{`"labels":{}`, `"keepNamespace":null`, `"keepNamespace":true`} {
		require.Equal(t, http.StatusOK, h.changeCloud(`"keepNamespace":false`))
		require.True(t, ordered())
		require.Contains(t, read(), `"keepNamespace":false`)
		require.Equal(t, http.StatusOK, h.changeCloud(fields))
		require.False(t, ordered(), fields)
	}
	both := cloudUnderTest + "/terminate?keepNamespace=true&deleteNamespace=true"
	require.Equal(t, http.StatusBadRequest, h.do(access.RoleOperator, http.MethodPost, both, "").Code)
}
