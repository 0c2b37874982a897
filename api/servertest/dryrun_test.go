package servertest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
)

const dryRunOfNodes = `{"clouds":[{"project":"p",` +
	`"name":"c","action":"update","changes":[{"method":"POST","kind":"permission",` +
	`"name":"nodes","body":{"metadata":{"name":"nodes"},"spec":{"namespace":"",` +
	`"resources":["nodes"],"verbs":["get"]}}}]}]}`

func TestDryRunChangesNothingAndKeepsLimits(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	limited := func(role, project string) requestOption {
		token, hash := access.NewToken()
		body := `{"name":"` + role + project + `","role":"` + role + `","projects":["` + project +
			`"],"sha256":"` + hash + `"}`
		h.admin(http.MethodPost, "/v1/tokens", body, http.StatusOK)
		return withBearer(token)
	}
	viewer := limited("viewer", "p")
	operator := limited("operator", "p")
	stranger := limited("operator", "q")
	before := h.node.View().Meta().GetAppliedIndex()
	refusals := func(body string, as ...requestOption) string {
		w := h.do(access.RoleAdmin, http.MethodPost, "/v2/dry-run", body, as...)
		require.Equal(t, http.StatusOK, w.Code, w.Body.String())
		return strings.Join(read[wire.DryRunResult](t, w).Refusals, "; ")
	}
	require.Empty(t, refusals(dryRunOfNodes, viewer))
	require.Contains(t, refusals(dryRunOfNodes, operator), "cluster-wide permissions")
	require.Equal(t, http.StatusForbidden,
		h.do(access.RoleAdmin, http.MethodPost, "/v2/dry-run", dryRunOfNodes, stranger).Code)
	require.Equal(t, before, h.node.View().Meta().GetAppliedIndex())
	require.Nil(t, h.node.View().UserPermission("p", "c", "nodes"))

	h.act("terminate")
	require.Empty(t, refusals(strings.ReplaceAll(dryRunOfNodes, "update", "instantiate")),
		"apply waits for a termination")
	require.NoError(t, h.node.View().Check())
}
