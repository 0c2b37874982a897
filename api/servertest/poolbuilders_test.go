package servertest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
)

func TestEmptyListOfBuildersDiffersFromNone(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	put := func(more string) wire.PoolSpec {
		return read[wire.Pool](t, h.admin(http.MethodPut, "/v1/pools/a", external+more+"}", http.StatusOK)).Spec
	}
	gossip := put(`,"builders":[]`)
	require.Equal(t, &[]wire.Builder{}, gossip.Builders)
	require.Equal(t, new(int64(100)), gossip.BuilderBoostFactor)
	require.Equal(t, new(int64(0)), put(`,"builders":[],"builderBoostFactor":0`).BuilderBoostFactor)
	require.Nil(t, put("").Builders)
}

func TestInvalidBuildersAreRefused(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	many := func(n, length int) string {
		var list []string
		for i := range n {
			list = append(list, fmt.Sprintf(`{"url":"https://b%d.example/%s"}`, i, strings.Repeat("x", length)))
		}
		return `"builders":[` + strings.Join(list, ",") + "]"
	}
	for _, c := range [][2]string{
		{`"minBidGwei":1`, "builders"},
		{`"builderBoostFactor":90`, "builders"},
		{`"builders":[],"builderBoostFactor":-1`, "builderBoostFactor"},
		{`"builders":[],"minBidGwei":-1`, "minBidGwei"},
		{`"builders":[{"url":"relay.example"}]`, "builders[0].url"},
		{`"builders":[{"url":"https://räley.example"}]`, "builders[0].url"},
		{`"builders":[{"url":"https://user:hunter2@relay.example"}]`, "builders[0].url"},
		{`"builders":[{"url":"https://a.example","authData":"0xz"}]`, "builders[0].authData"},
		{`"builders":[{"url":"https://a.example","pubkeys":["0x12"]}]`, "builders[0].pubkeys"},
		{`"builders":[{"url":"https://a.example","maxExecutionPaymentGwei":-1}]`, "builders[0].maxExecutionPaymentGwei"},
		{`"builders":[{"url":"https://a.example"},{"url":"https://a.example","authData":"a.example"}]`, "builders[1]"},
		{many(65, 0), "builders"},
		{many(20, 1000), "builders"},
	} {
		w := h.do(access.RoleAdmin, http.MethodPut, "/v1/pools/a", external+","+c[0]+"}")
		require.NotContains(t, w.Body.String(), "hunter2")
		requireProblem(t, w, http.StatusBadRequest, problem.InvalidField, c[1])
	}
}
