package servertest

import (
	"bytes"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestSetNetworkMustAgreeWithTheLeadersFlags(t *testing.T) {
	t.Parallel()
	const path = "/v1/cluster/network"
	h := seeded(t)
	h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	h.admin(http.MethodPut, path, `{"chainId":5}`, http.StatusOK)
	h.change(func(c *api.Config) {
		c.Operation.Network = &fsmpb.Network{ChainId: 1, GenesisValidatorsRoot: bytes.Repeat([]byte{0x11}, 32)}
	})
	withRoot := func(digit string) string {
		return `{"chainId":1,"genesisValidatorsRoot":"0x` + strings.Repeat(digit, 64) + `"}`
	}
	h.admin(http.MethodPut, path, `{"chainId":2}`, http.StatusConflict)
	h.admin(http.MethodPut, path, withRoot("2"), http.StatusConflict)
	require.EqualValues(t, 5, h.node.View().Network().GetChainId())

	h.admin(http.MethodPut, path, `{"chainId":1}`, http.StatusOK)
	h.admin(http.MethodPut, path, withRoot("1"), http.StatusOK)
}

func TestGenesisTimeMustBeOneThatTheLeaderKnows(t *testing.T) {
	t.Parallel()
	const path = "/v1/cluster/network"
	h := seeded(t, func(c *api.Config) {
		c.Operation.Network = &fsmpb.Network{GenesisTime: 100}
		c.Operation.GenesisAnswers = func(seconds uint64) int { return map[uint64]int{200: 1}[seconds] }
	})
	h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	h.admin(http.MethodPut, path, `{"genesisTime":300}`, http.StatusConflict)
	h.admin(http.MethodPut, path, `{"genesisTime":100}`, http.StatusOK)
	require.Contains(t, h.admin(http.MethodPut, path, `{"genesisTime":200}`, http.StatusOK).Body.String(),
		`"genesisTime":200`)
}
