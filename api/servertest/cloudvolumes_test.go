package servertest

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	controller "github.com/keysteward/keysteward/node/clouds"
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

// claimsInOne are clusters of which only "one" has volume claims.
type claimsInOne struct{ apitest.NoClusters }

func (claimsInOne) NamespaceFate(
	_ context.Context, _ *fsm.View, row *fsmpb.Certificate, _ controller.RemovalOptions,
) controller.NamespaceFate {
	return controller.NamespaceFate{MayHaveVolumes: row.GetCluster() == "one"}
}

func TestVolumesAreKeptWhileAnOlderMemberCanLead(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		deleted, action string
		kept            bool
	}{
		"termination":            {"r2", "terminate", true},
		"cluster with claims":    {"r1", "update", true},
		"cluster without claims": {"r2", "update", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHarness(t, func(cfg *api.Config) { cfg.Clusters = claimsInOne{} })
			h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.NetworkChangeLevel}))
			h.withCloud()
			h.ready()
			require.Equal(t, http.StatusOK, h.changeCloud(`"keepNamespace":false`))
			require.False(t, h.node.View().Cloud("p", "c").GetDeleteNamespace())
			send := func(method, path string) int {
				return h.do(access.RoleOperator, method, cloudUnderTest+path, "").Code
			}
			require.Equal(t, http.StatusNoContent, send(http.MethodDelete, "/cluster-references/"+c.deleted))
			require.Equal(t, http.StatusConflict, send(http.MethodPost, "/"+c.action+"?deleteNamespace=true"))
			require.Equal(t, http.StatusAccepted, send(http.MethodPost, "/"+c.action))
			require.Equal(t, c.kept, fsm.IsKept(h.node.View().KubernetesCluster("cp", "one"), "ns", 0))
			require.Equal(t, c.action == "terminate", fsm.IsKept(h.node.View().KubernetesCluster("cp", "two"), "ns", 0))
		})
	}
}
