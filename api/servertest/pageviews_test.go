package servertest

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

var pageViews = []string{
	"/ui/overview", "/assignments", "/assignments?by=key", "/ui/pools", "/ui/deposits",
	"/ui/clouds", "/ui/cluster", "/ui/activity", "/ui/epochs",
}

func (h *harness) pageText(target string, options ...requestOption) string {
	h.Helper()
	w := h.get(target, append(options, header("Accept", browser))...)
	require.Equal(h, http.StatusOK, w.Code, "%s: %s\n%s", target, w.Body, h.log)
	require.Contains(h, w.Header().Get("Content-Security-Policy"), "default-src 'none'")
	return w.Body.String()
}

// pageRows returns the names of the rows of a kind, on all pages of a list.
func (h *harness) pageRows(kind, target string) (names []string) {
	h.Helper()
	for {
		text := h.pageText(target)
		for _, m := range regexp.MustCompile(`<tbody id="`+kind+`-([^"]+)"`).FindAllStringSubmatch(text, -1) {
			names = append(names, m[1])
		}
		next := regexp.MustCompile(`rel="next" href="([^"]+)"`).FindStringSubmatch(text)
		if next == nil {
			return names
		}
		target = strings.ReplaceAll(next[1], "&amp;", "&")
	}
}

func TestPageShowsLimitedCallersOnlyTheirOwn(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.allocateIn("mine", "web", 1)
	h.allocateIn("foreign", "web", 1)
	h.withCloud()
	h.ready()
	key := hex.EncodeToString(pubkeys(1, 1)[0])
	limited := h.limitedToken(access.RoleViewer, []string{"mine"}, nil)
	var all, own strings.Builder
	for _, target := range append([]string{"/assignments?q=" + key[:12], "/assignments?by=key&q=web"}, pageViews...) {
		for _, refresh := range []string{"", "1"} { // refreshes are cached
			all.WriteString(h.pageText(target, header("X-Keysteward-Refresh", refresh)))
			own.WriteString(h.pageText(target, header("X-Keysteward-Refresh", refresh), limited))
		}
	}
	own.WriteString(h.get("/assignments.csv", limited).Body.String())
	for _, text := range []string{"foreign", key, "jane", testServer} {
		require.Contains(t, all.String(), text)
		require.NotContains(t, own.String(), text)
	}
	require.Contains(t, own.String(), "mine/web")
	require.NotRegexp(t, `/actions/|/kubeconfig|/v1/audit`, all.String(), "viewers get no buttons")
}

func TestPageListsEveryRowOnce(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	require.Empty(t, h.pageRows("deposit", "/ui/deposits"))
	const n = 53
	for i := range n {
		h.allocateIn([]string{"a", "a-b"}[i%2], fmt.Sprint("web-", i), 1)
	}
	for target, kind := range map[string]string{
		"/assignments":              "pod",
		"/assignments?by=key":       "key",
		"/assignments?by=key&q=web": "key",
		"/ui/deposits":              "deposit",
	} {
		rows := h.pageRows(kind, target)
		require.Len(t, rows, n, target)
		slices.Sort(rows)
		require.Len(t, slices.Compact(rows), n, target)
	}
	require.Equal(t, hex.EncodeToString(pubkeys(n-1, 1)[0][:8]),
		h.pageRows("deposit", "/ui/deposits")[0], "newest first")
}

func TestPageSearch(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	a := h.assignKeys("teku", "uid-1", 2)
	h.allocateIn("staging", "prysm", 1)
	free := h.assignKeys("gone", "uid-2", 1)
	h.release("default", "gone", free.Fence, "")
	held := h.node.View().Allocation("default", "teku")
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
		Validators: []*fsmpb.Validator{{
			Pubkey:               held.GetKeys()[1],
			Status:               "active_ongoing",
			Index:                4711,
			EffectiveBalanceGwei: 32e9,
		}},
	}))
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObservePods{
		KubernetesUid: "k",
		Pods: []*fsmpb.PodObservation{
			{Kind: fsmpb.PodObservation_KIND_SEEN, Pod: held.GetPod(), Fence: held.GetFence(), Node: "=Worker()"},
		},
	}))
	key := a.Keys[1]
	for _, q := range []string{
		" TEKU ", "default/", "uid-1", "worker", "4711", "index:4711", key, key[:7],
		strings.ToUpper(key[2:]), key[:8] + "…" + key[92:],
	} {
		require.Equal(t, []string{"default/teku"}, h.pageRows("pod", "/assignments?q="+url.QueryEscape(q)), q)
	}
	for _, query := range []string{
		"q=471", "q=index:471", "q=0", "q=0x", "q=teku&ns=staging", "state=waiting", "q=" + key + "0",
	} {
		require.Contains(t, h.pageText("/assignments?"+query), "Nothing matches", query)
	}
	require.Equal(t, []string{free.Keys[0][2:18]},
		h.pageRows("key", "/assignments?q="+free.Keys[0]), "a key without a pod")
	_, lines, _ := strings.Cut(h.get("/assignments.csv?q=4711").Body.String(), "\n")
	require.Equal(t,
		key+",assigned,default,teku,'=Worker(),4711,active_ongoing,32000000000,,default,default/teku\n", lines)
	for _, target := range []string{
		"/assignments?by=key", "/ui/activity?after=-1", "/ui/assignments?by=key&after=x",
		"/ui/clouds?q=" + strings.Repeat("a", 9000),
	} {
		require.Equal(t, http.StatusBadRequest, h.get(target).Code)
	}
}

func TestPublicPageHasAssignmentsOnly(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) { c.Validators.AssignmentsPublic = true })
	held := h.assignKeys("web", "uid-1", 1)
	free := h.assignKeys("gone", "uid-2", 1)
	h.release("default", "gone", free.Fence, "")
	for _, target := range pageViews {
		w := h.do("", http.MethodGet, target, "", header("Accept", browser))
		if !strings.HasPrefix(target, "/assignments") {
			require.Equal(t, "/sign-in?next="+url.QueryEscape(target), w.Header().Get("Location"))
			continue
		}
		require.Contains(t, w.Body.String(), held.Keys[0])
		require.NotRegexp(t, "/actions/|node-a|"+free.Keys[0], w.Body.String())
	}
}

func TestPageMarksEveryFailingPod(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		const failing = 25 // more than the attention items list of one kind
		h.remoteKeys("healthy", "healthy", 1)
		var refusals []wire.SigningRefusals
		for i := range failing {
			pod := fmt.Sprint("failing-", i)
			h.remoteKeys(pod, pod, 1)
			refusals = append(refusals, wire.SigningRefusals{
				Namespace: "default", Pod: pod, Reason: "malformed", Count: 1, First: time.Now(), Last: time.Now(),
			})
		}
		h.reportSetter()(facts.Report{Refusals: refusals})

		page := h.pageText("/ui/assignments")
		require.Len(h, regexp.MustCompile(`>(Degraded|Failing)</span>`).FindAllString(page, -1), failing)
		require.Equal(h, failing+1, strings.Count(page, `c1">Held<`))
		public := h.do("", http.MethodGet, "/assignments", "", header("Accept", browser)).Body.String()
		require.Equal(h, failing+1, strings.Count(public, `"state">Held<`))
		require.NotRegexp(h, "Health|Degraded|Failing", public, "problems are not public")
	}, func(c *api.Config) { c.Validators.AssignmentsPublic = true })
}

func TestScriptsCanSearchAssignments(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	keys := h.assignKeys("teku", "uid-1", 2).Keys
	h.assignKeys("prysm", "uid-2", 1)
	require.Equal(t, "teku="+keys[0]+"\nteku="+keys[1]+"\n", h.get("/assignments?q=TEKU&ns=default").Body.String())
	require.Equal(t, "teku="+keys[1]+"\n", h.get("/assignments?q="+keys[1][:12]).Body.String())
	found := read[wire.Assignments](t,
		h.get("/assignments?q="+keys[1], header("Accept", "application/json"))).Assignments
	require.Len(t, found, 1)
	require.Equal(t, keys[1:], found[0].Keys)
	require.Empty(t, h.get("/assignments?q=teku&ns=other").Body.String())
	require.Empty(t,
		h.get("/assignments?q="+keys[1], h.limitedToken(access.RoleViewer, []string{"other"}, nil)).Body.String())
}
