package servertest

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (h *harness) recordPoolPod(pod, state string) {
	h.node.Must(fsmpb.NewCommand(&fsmpb.RecordAct{
		Action: "pool.pod",
		Object: "default/" + pod,
		Detail: "demo, UID u-1: " + state,
	}))
}

func (h *harness) summaries(query string, options ...requestOption) (list []string) {
	h.Helper()
	for _, e := range read[wire.EventList](h.T, h.get("/v1/activity"+query, options...)).Events {
		list = append(list, e.Summary)
	}
	return list
}

func TestActivityFoldsProgressButNotTrouble(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.RaiseFeatureLevel()
	h.assignKeys("web", "u-1", 2)
	for _, pod := range []string{"a", "b"} {
		h.recordPoolPod(pod, "ready")
		h.recordPoolPod(pod, "ready and attesting")
	}
	h.recordPoolPod("c", "ready")
	h.recordPoolPod("<b>", "silent")

	page := h.pageText("/ui/activity")
	require.NotContains(t, page, "UID")
	require.NotContains(t, page, "<b>")
	require.Regexp(t, `<summary><strong>2 pods began to attest for pool demo, and 1 more became ready</strong>`, page)
	require.Regexp(t, `<summary><strong>2 deposits were signed, .*finalized</strong>`, page)
	require.Regexp(t, `<td><strong><a [^>]*>default/&lt;b&gt;</a> stopped answering`, page)
	require.Contains(t, h.pageText("/ui/activity?q=b+began+to+attest"), "default/b</a> began to attest")
}

func TestFoldedRowKeepsItsIDAndLeadsToAllItsEvents(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.RaiseFeatureLevel()
	newestFold := func() string { return regexp.MustCompile(`id="fold-\d+"`).FindString(h.pageText("/ui/activity")) }
	h.recordPoolPod("p0", "ready")
	h.recordPoolPod("p1", "ready")
	id := newestFold()
	require.NotEmpty(t, id)
	for i := 2; i < 70; i++ {
		h.recordPoolPod("p"+strconv.Itoa(i), "ready")
	}
	require.Equal(t, id, newestFold())

	page := h.pageText("/ui/activity")
	require.Contains(t, page, "70 pods became ready")
	rest := regexp.MustCompile(`href="([^"]+)">Older events of this row`).FindStringSubmatch(page)
	page += h.pageText(strings.ReplaceAll(rest[1], "&amp;", "&"))
	for i := range 70 {
		require.Equal(t, 1, strings.Count(page, ">default/p"+strconv.Itoa(i)+"<"), i)
	}
}

func TestEventListFiltersAndKeepsLimits(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	key := h.reusedKey()
	viewer := withBearer(h.tokens[access.RoleViewer])
	require.Equal(t, []string{"default/unrelated asked for 1 key", "default/unrelated got 1 key"},
		h.summaries("?namespace=default&pod=unrelated", viewer)[:2])
	require.Empty(t, h.summaries("?namespace=default&pod=un", viewer))
	require.Equal(t, []string{"The keystores of 1 key were downloaded for default/present"},
		h.summaries("?limit=1", viewer))

	require.Contains(t, h.summaries("?key="+key, withBearer(h.tokens[access.RoleAdmin])), "default/former got 1 key")
	require.NotEmpty(t, h.summaries("?key="+key, viewer))
	require.NotContains(t, strings.Join(h.summaries("?key="+key, viewer), " "), "former")

	stranger := h.limitedToken(access.RoleAdmin, []string{"other"}, nil)
	require.Empty(t, h.summaries("?namespace=default", stranger))
	require.Empty(t, h.summaries("?key="+key, stranger))
	for _, query := range []string{
		"pod=a", "key=", "key=0x12", "namespace=a&key=" + key, "limit=0", "limit=1001", "limit=x",
	} {
		require.Equal(t, http.StatusBadRequest, h.get("/v1/activity?"+query, viewer).Code, query)
	}
}
