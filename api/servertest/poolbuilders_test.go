package servertest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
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
		{
			`"builders":[{"url":"https://a.example","maxExecutionPaymentGwei":-1}]`,
			"builders[0].maxExecutionPaymentGwei",
		},
		{`"builders":[{"url":"https://a.example"},{"url":"https://a.example","authData":"a.example"}]`, "builders[1]"},
		{`"builders":[{"url":"https://0xa1@a.example,https://0xb2@b.example"}]`, "builders[0].url"},
		{`"builders":[{"url":"https://0xa1@a.example,0xb2@b.example"}]`, "builders[0].url"},
		{`"builders":[{"url":"https://a.example/;https://b.example/"}]`, "builders[0].url"},
		{`"builders":[{"url":"https://a.example?id=1,https://b.example"}]`, "builders[0].url"},
		{`"builders":[{"url":"https://a.examplehttps://b.example"}]`, "builders[0].url"},
		{`"builders":[{"url":"https://a.example,"}]`, "builders[0].url"},
		{many(65, 0), "builders"},
		{many(20, 1000), "builders"},
	} {
		w := h.do(access.RoleAdmin, http.MethodPut, "/v1/pools/a", external+","+c[0]+"}")
		require.NotContains(t, w.Body.String(), "hunter2")
		requireProblem(t, w, http.StatusBadRequest, problem.InvalidField, c[1])
	}
}

func TestDoubtfulBuildersGetAWarningAndANote(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	const capped = `"builders":[{"url":"https://a.example/?ids=1,2","maxExecutionPaymentGwei":`
	const nothing = "^$"
	const mistakes = "may be mistakes: a"
	for _, c := range []struct{ fields, warning, note string }{
		{capped + `9223372036854775807}],"minBidGwei":50000000`, nothing, nothing},
		{capped + `1000000000}]`, nothing, nothing},
		{capped + `0}]`, nothing, "maxExecutionPaymentGwei is 0: a"},
		{capped + `0}],"minBidGwei":50000000000000000`, "minBidGwei is 50000000 ETH", mistakes},
		{capped + `500000000000000000}]`, "is 500000000 ETH", mistakes},
		{capped + `1}]`, "almost nothing", mistakes},
		{capped + `10000000}],"minBidGwei":50000000`, "below minBidGwei", mistakes},
		{`"builders":[]`, "Prysm stop registering with MEV-Boost", nothing},
		{`"gasLimit":200000000`, nothing, nothing},
		{`"graffiti":"no gas limit"`, "pods with Nimbus, set gasLimit again", nothing},
	} {
		for _, path := range []string{"/v1/pools/a?dryRun=true", "/v1/pools/a"} {
			pool := read[wire.Pool](t, h.admin(http.MethodPut, path, external+","+c.fields+"}", http.StatusOK))
			require.Regexp(t, c.warning, strings.Join(pool.Warnings, "\n"), c.fields)
		}
		require.Regexp(t, c.note, strings.Join(h.overview().Notes, "\n"), c.fields)
	}
}

func TestPoolWithStoredBuilderURLsCanBeChanged(t *testing.T) {
	t.Parallel()
	const list = "https://a.example,https://b.example"
	h := withPools(t)
	h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
	settings := proto.CloneOf(h.node.View().Pool("a").GetSettings())
	settings.Bidding = &fsmpb.Bidding{Builders: []*fsmpb.Builder{{Url: list}}}
	h.node.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "a", Settings: settings}))
	w := h.admin(http.MethodPut, "/v1/pools/a",
		external+`,"graffiti":"new","builders":[{"url":"`+list+`"}]}`, http.StatusOK)
	require.Contains(t, w.Body.String(), "looks like a list of URLs")
}
