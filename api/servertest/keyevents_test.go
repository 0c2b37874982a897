package servertest

import (
	"net/http"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// reusedKey returns a key that the pod "former" had, and that the pod "present" has.
func (h *harness) reusedKey() string {
	h.Helper()
	h.node.RaiseFeatureLevel()
	former := h.assignKeys("former", "u-1", 1)
	h.assignKeys("unrelated", "u-2", 1)
	h.node.Must(fsmpb.NewCommand(&fsmpb.Release{
		Namespace: "default",
		Pod:       "former",
		Fence:     uint64(former.Fence),
		Proof:     &fsmpb.Proof{Kind: fsmpb.Proof_KIND_CALLER, By: "ann"},
	}))
	for range 3 {
		h.node.Must(fsmpb.NewCommand(&fsmpb.Allocate{
			Pod: &fsmpb.Pod{Namespace: "default", Name: "present", Uid: "u-3"}, Keys: 1, Disclose: true,
		}))
	}
	return former.Keys[0]
}

func TestKeyHistoryShowsItsPodsAndGaps(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	key := h.reusedKey()
	h.node.restored()
	for _, text := range []string{
		h.admin(http.MethodGet, "/v1/keys/"+key+"/events", "", http.StatusOK).Body.String(),
		h.pageText("/ui/activity?q="+key, withBearer(h.tokens[access.RoleAdmin])),
	} {
		for _, want := range []string{
			"The cluster generated", "default/former",
			"released without a check by ann, UID u-1", "default/present", "(3 times until ",
			"Gap: backup restored", "with record 1.", "shared pool",
		} {
			require.Contains(t, text, want)
		}
		require.NotContains(t, text, "unrelated")
	}

	grants := "?action=allocation.grant&limit=1&key=" + key
	first := h.audit(grants)
	require.Equal(t, "1 key, UID u-1, fence 1; ordinals 1", first.Records[0].Detail)
	second := h.audit(grants + "&from=" + strconv.FormatInt(first.NextFrom, 10))
	require.Equal(t, "default/present", second.Records[0].Object)
	require.Zero(t, second.NextFrom)

	h.admin(http.MethodGet, "/v1/audit?key=", "", http.StatusBadRequest)
	unknown := h.do(access.RoleAdmin, http.MethodGet, "/v1/audit?key="+httpserver.Hex(pubkeys(50, 1)[0]), "")
	requireProblem(t, unknown, http.StatusNotFound, problem.NotFound, "")
}

func TestKeyHistoryShowsFormerPodsOnlyToAuditReaders(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	key := h.reusedKey()
	for name, as := range map[string]requestOption{
		"viewer": withBearer(h.tokens[access.RoleViewer]), "pool": h.ofPool("default"),
		"namespace": h.limitedToken(access.RoleAdmin, []string{"default"}, nil),
	} {
		require.Equal(t, http.StatusForbidden, h.get("/v1/keys/"+key+"/events", as).Code, name)
		require.Zero(t, read[wire.Key](t, h.get("/v1/keys/"+key, as)).Ordinal, name)
		require.NotContains(t, h.pageText("/ui/activity?q="+key, as), "default/former", name)
		require.Contains(t, h.pageText("/ui/activity?q=ordinals", as), "No events match", name)
		for _, e := range h.history(as) {
			require.NotContains(t, e.Detail, "ordinals", name)
		}
	}
}

func TestEveryEventHasAnAuthorAndNoConstant(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.reusedKey()
	for _, e := range h.history() {
		require.NotEmpty(t, e.By, e.Action)
		require.NotContains(t, e.Detail, "KIND_")
	}
}
