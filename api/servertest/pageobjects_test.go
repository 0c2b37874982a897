package servertest

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/test/timetest"
)

var tags = regexp.MustCompile(`(\s*<[^>]*>)+\s*`)

// pageWords returns a page without its markup.
func (h *harness) pageWords(target string, options ...requestOption) string {
	h.Helper()
	return tags.ReplaceAllString(h.pageText(target, options...), " ")
}

func (h *harness) activate(key string, index uint64) {
	h.Helper()
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
		Validators: []*fsmpb.Validator{
			{Pubkey: unhex(h.T, key), Status: "active_ongoing", Index: index, EffectiveBalanceGwei: 32e9},
		},
	}))
}

func TestKeyPageShowsFactsAndTimeline(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	key := h.reusedKey()
	h.activate(key, 4711)
	admin := withBearer(h.tokens[access.RoleAdmin])
	require.Regexp(t, "(?s)Retire… Not known .*Holder default/present .*Remote signing Refused.*"+
		"Validator index 4711 active Effective balance "+
		"32.00 ETH Deposit Final.*Timeline.*default/present.*default/former.*from seed index 0"+
		".*Identifiers Public key "+key+" Seed index 0 m/12381/3600/0/0/0 Fencing token",
		h.pageWords("/ui/key?open="+key, admin))
	require.Contains(t, h.pageText("/ui/key?open="+key, admin), `href="/ui/pod?open=default/former"`)
	require.Contains(t, h.pageWords("/ui/pod?open=default/former"), "It has no keys and no pending request")

	for name, as := range map[string]requestOption{
		"viewer": withBearer(h.tokens[access.RoleViewer]), "pool": h.ofPool("default"),
		"namespace": h.limitedToken(access.RoleAdmin, []string{"default"}, nil),
	} {
		page := h.pageText("/ui/key?open="+key, as)
		require.Contains(t, page, "Only admins and auditors without limits can see the full timeline", name)
		require.NotRegexp(t, "default/former|Ordinal|/v1/audit|/actions/retire", page, name)
	}
}

func TestKeyAndPodPagesHideForeignObjects(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) { c.Validators.AssignmentsPublic = true })
	key := h.assignKeys("web", "uid-1", 1).Keys[0]
	unknown := "0x" + strings.Repeat("a", 96)
	h.node.RaiseFeatureLevel()
	h.admin(http.MethodPut, "/v1/pools/other", external+"}", http.StatusOK)
	for _, as := range []requestOption{h.limitedToken(access.RoleOperator, []string{"other"}, nil), h.ofPool("other")} {
		foreign := h.get("/ui/key?open="+key, as)
		require.Equal(t, http.StatusNotFound, foreign.Code)
		require.Equal(t, read[wire.Problem](t, h.get("/ui/key?open="+unknown, as)).Detail,
			strings.ReplaceAll(read[wire.Problem](t, foreign).Detail, key, unknown))
		refresh := header("X-Keysteward-Refresh", "1")
		require.Contains(t, h.pageText("/ui/pod?open=default/web", refresh), key)
		require.Equal(t, h.pageWords("/ui/pod?open=default/none", as, refresh),
			strings.ReplaceAll(h.pageWords("/ui/pod?open=default/web", as, refresh), "default/web", "default/none"))
	}
	for _, target := range []string{"/ui/key?open=" + key, "/ui/pod?open=default/web"} {
		w := h.do("", http.MethodGet, target, "", header("Accept", browser))
		require.Equal(t, "/sign-in?next="+url.QueryEscape(target), w.Header().Get("Location"))
	}
	for _, target := range []string{"/assignments", "/assignments?by=key"} {
		require.NotRegexp(t, "/ui/key|/ui/pod",
			h.do("", http.MethodGet, target, "", header("Accept", browser)).Body.String())
	}
}

func TestKeyAndPodPagesEscapeNames(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	for _, target := range []string{
		"/ui/key", "/ui/key?open=0x12", "/ui/pod", "/ui/pod?open=web", "/ui/pod?open=a/b&after=x",
	} {
		require.Equal(t, http.StatusBadRequest, h.get(target).Code, target)
	}
	require.NotContains(t, h.pageText("/ui/pod?open="+url.QueryEscape(`a/"><img src=x>`)), "<img")
}

func TestKeyAndPodPagesAreLinkedAndHaveActions(t *testing.T) {
	t.Parallel()
	h := withSigner(t)
	key := h.remoteKeys("web", "uid-1", 1).Keys[0]
	operator := withBearer(h.tokens[access.RoleOperator])
	for _, target := range []string{
		"/assignments", "/assignments?by=key", "/assignments?open=default/web", "/ui/deposits", "/ui/activity",
	} {
		page := h.pageText(target, operator)
		require.Contains(t, page, `href="/ui/key?open=`+key, target)
		require.Contains(t, page, `href="/ui/pod?open=default/web"`, target)
		require.NotContains(t, page, "/actions/", target)
	}
	require.Regexp(t, "Pause signing… Release keys…", h.pageWords("/ui/pod?open=default/web", operator))
	require.Regexp(t, "Pause key… Retire…", h.pageWords("/ui/key?open="+key, operator))
	require.NotContains(t, h.pageText("/ui/pod?open=default/web")+h.pageText("/ui/key?open="+key), "/actions/")

	for object, page := range map[string]string{
		"key+" + key:      "/ui/key?open=" + key,
		"pod+default/web": "/ui/pod?open=default/web",
	} {
		w := h.do(access.RoleOperator, http.MethodPost, "/actions/pause?object="+object, "seen=&reason=%3Cb%3E", asForm)
		require.Equal(t, page+"&done=pause%3A"+strings.ReplaceAll(object, "/", "%2F"), w.Header().Get("Location"))
		paused := h.pageText(page, operator)
		require.Contains(t, paused, "the-operator: &lt;b&gt;")
		require.Contains(t, paused, "/actions/unpause?object="+object[:3])
	}
}

func TestPodPageListsEachKeyOnce(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.assignKeys("web-10", "uid-2", 1)
	var want []string
	for _, key := range h.assignKeys("web-1", "uid-1", 53).Keys {
		want = append(want, key[2:18])
	}
	require.ElementsMatch(t, want, h.pageRows("key", "/ui/pod?open=default/web-1"))
}

func TestPodPageFindsItsItemAmongMany(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		var refusals []wire.SigningRefusals
		for i := range 25 {
			pod := fmt.Sprint("failing-", i)
			h.remoteKeys(pod, pod, 1)
			refusals = append(refusals, wire.SigningRefusals{
				Namespace: "default", Pod: pod, Reason: "malformed", Count: 1, First: time.Now(), Last: time.Now(),
			})
		}
		h.reportSetter()(facts.Report{Refusals: refusals})
		for _, r := range refusals {
			page := h.pageWords("/ui/pod?open=default/" + r.Pod)
			require.Regexp(h, r.Pod+" gets no signatures.*Refused requests to the signer.*Malformed 1", page)
			require.Equal(h, 1, strings.Count(h.pageText("/ui/pod?open=default/"+r.Pod), `class="since"`),
				"only its own item")
		}
	})
}

func TestKeyPageOnAFollowerSurvivesAHangingLeader(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		f := newForwarder(t)
		f.node.State = f.leader.node.State
		key := f.leader.assignKeys("web", "uid-1", 1).Keys[0]
		f.leader.activate(key, 4711)
		knowsDuties := func(known bool) func(*api.Config) {
			return func(c *api.Config) {
				c.Validators.KeyDuties = func(uint64) (duty.KeyDuties, bool) {
					return duty.KeyDuties{
						Epoch:  9,
						Counts: duty.Counts{Attested: 3, MissedAttestations: 1},
					}, known
				}
			}
		}
		f.leader.change(knowsDuties(true))
		f.change(knowsDuties(false))
		require.Contains(t, f.pageWords("/ui/key?open="+key), "Duties up to epoch 9 3 of 4 attestations")

		f.port = func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		}
		asked := time.Now()
		require.Regexp(t, "Validator index 4711.*No leader answered", f.pageWords("/ui/key?open="+key))
		require.Less(t, time.Since(asked), 2*time.Second)
	})
}
