package servertest

import (
	"fmt"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
)

var gridRowName = regexp.MustCompile(`data-row="([^"]+)"`)

func (h *harness) rowsOfGrid(target string, options ...requestOption) (names []string) {
	h.Helper()
	for _, m := range gridRowName.FindAllStringSubmatch(h.pageText(target, options...), -1) {
		names = append(names, m[1])
	}
	return names
}

func withChainClock(c *api.Config) {
	c.Overview.Genesis = time.Now().Add(-24 * time.Hour)
	c.Overview.Epoch = 384 * time.Second
}

func TestPageLinksEveryVisibleGridRow(t *testing.T) {
	t.Parallel()
	h := seeded(t, withChainClock)
	all := []string{"mine/web"}
	h.allocateIn("mine", "web", 1)
	for i := range 52 {
		h.allocateIn("foreign", fmt.Sprint("web-", i), 1)
		all = append(all, fmt.Sprint("foreign/web-", i))
	}
	require.Len(t, h.rowsOfGrid("/ui/overview"), 12)
	require.Contains(t, h.pageText("/ui/overview"), `<a href="/ui/epochs">41 more rows`)
	require.Contains(t, h.pageText("/ui/pools?open=default"), `<a href="/ui/epochs?pool=default">41 more rows`)
	require.Contains(t, h.pageText("/ui/epochs"), `rel="next" href="/ui/epochs?after=50"`)
	require.ElementsMatch(t, all, append(h.rowsOfGrid("/ui/epochs"), h.rowsOfGrid("/ui/epochs?after=50")...))
	require.Empty(t, h.rowsOfGrid("/ui/epochs?after=9223372036854775807"))
	require.Equal(t, http.StatusNotFound, h.get("/ui/pools?open=none").Code)

	limited := h.limitedToken(access.RoleViewer, []string{"mine"}, nil)
	for _, target := range []string{"/ui/overview", "/ui/epochs", "/ui/pod?open=mine/web"} {
		require.Equal(t, all[:1], h.rowsOfGrid(target, limited), target)
		require.NotContains(t, h.pageText(target, limited), "more row", target)
	}
	require.Empty(t, h.rowsOfGrid("/ui/pod?open=foreign/web-0", limited))
}

func TestKeyAndPodPagesShowADeadValidatorFirst(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		allocation := h.remoteKeys("web", "uid-1", 1)
		h.signed(allocation, 225*32) // in the present epoch
		key := allocation.Keys[0]
		h.activate(key, 4711)
		report := func() facts.Report { return facts.Report{ID: "node-a", Signer: true} }
		h.change(func(c *api.Config) {
			withChainClock(c)
			c.Overview.Reports = facts.NewReports(report, inProcess(http.NotFound))
		})
		h.collectReports()
		h.advance(5 * 384 * time.Second)
		require.Regexp(h, `(?s)All keys Key \S+ Failing .*Identifiers`, h.pageWords("/ui/key?open="+key))
		require.Regexp(h, "(?s)Show its activity Failing .*Identifiers UID uid-1",
			h.pageWords("/ui/pod?open=default/web"))
		rows := map[string]string{"/assignments?": `id="pod-default/web"`, "/assignments?by=key&": `id="key-`}
		for list, row := range rows {
			require.Contains(h, h.pageText(list+"health=failing"), row)
			require.NotContains(h, h.pageText(list+"health=working"), row)
		}
		for _, file := range []string{"/assignments.csv?by=pod&", "/assignments.csv?"} {
			require.Contains(h, h.get(file+"health=failing").Body.String(), key)
			require.NotContains(h, h.get(file+"health=working").Body.String(), key)
		}
	})
}
