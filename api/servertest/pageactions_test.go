package servertest

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

var asForm = header("Content-Type", "application/x-www-form-urlencoded")

// openDialog returns a function that submits the dialog with further fields.
func (h *harness) openDialog(target string) func(fields string, options ...requestOption) int {
	h.Helper()
	seen := regexp.MustCompile(`name="seen" value="([^"]*)"`).
		FindStringSubmatch(h.pageText(target, withBearer(h.tokens[access.RoleOperator])))[1]
	return func(fields string, options ...requestOption) int {
		return h.do(access.RoleOperator, http.MethodPost, target,
			"seen="+url.QueryEscape(seen)+"&"+fields, append(options, asForm)...).Code
	}
}

func TestPageFreesKeysOnlyWithTypedName(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) { c.Validators.Witness = validators.WitnessOperator })
	h.assignKeys("web", "uid-1", 1)
	const target = "/actions/release?object=default/web"
	submit := h.openDialog(target)
	before := h.node.proposals()
	require.Equal(t, http.StatusBadRequest, submit("choice=confirmed&name=we"))
	require.Equal(t, http.StatusForbidden, submit("choice=proof", withBearer(h.tokens[access.RoleViewer])))
	require.Equal(t, http.StatusNotFound,
		submit("choice=proof", h.limitedToken(access.RoleOperator, []string{"other"}, nil)))
	require.Equal(t, before, h.node.proposals())

	require.Equal(t, http.StatusSeeOther, submit("choice=proof&name=web"))
	require.Equal(t, fsmpb.AllocationState_ALLOCATION_STATE_RESTING,
		h.node.View().Allocation("default", "web").GetState())
	require.Equal(t, http.StatusConflict, submit("choice=confirmed&name=web"), "the dialog described another state")

	submit = h.openDialog(target)
	require.Equal(t, http.StatusBadRequest, submit("choice=proof"))
	require.Equal(t, http.StatusSeeOther, submit("name=web"))
	require.Nil(t, h.node.View().Allocation("default", "web"))
	require.Equal(t, "the-operator", h.node.proposed[h.node.proposals()-1].GetCaller().GetName())
}

func TestPageHasNoSafeReleaseWithoutWitness(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.assignKeys("web", "uid-1", 1)
	require.Equal(t, http.StatusBadRequest, h.openDialog("/actions/release?object=default/web")("choice=proof"))
}

func TestPageRetiresOnlyTheKeyAsDescribed(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	a := h.assignKeys("web", "uid-1", 1)
	h.release("default", "web", a.Fence, "")
	target := "/actions/retire?object=" + a.Keys[0]
	fields := "reason=exited&name=" + a.Keys[0][:10]
	whileFree := h.openDialog(target)
	h.allocate("next", "uid-2", 1, "")
	require.Equal(t, http.StatusConflict, whileFree(fields))
	require.Equal(t, http.StatusSeeOther, h.openDialog(target)(fields))
	require.Equal(t, "exited", read[wire.Key](t, h.get("/v1/keys/"+a.Keys[0])).RetiredDetail)
}

func TestPageWithdrawsRequestAndKeepsKeys(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.assignKeys("web", "uid-1", 1)
	h.allocate("web", "uid-1", 2, "")
	require.Equal(t, http.StatusSeeOther, h.openDialog("/actions/withdraw?object=default/web")(""))
	require.Nil(t, h.node.View().Request("default", "web"))
	require.Equal(t, fsmpb.AllocationState_ALLOCATION_STATE_HELD, h.node.View().Allocation("default", "web").GetState())
}

func TestPageSignIn(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.allocate("web", "uid-1", 1, "")
	var cookie string
	for next, want := range map[string]string{
		"/assignments?q=web": "/assignments?q=web",
		"//b.example":        "/ui/overview",
		`/\b.example`:        "/ui/overview",
		"/v1/snapshot":       "/ui/overview",
	} {
		w := h.do("", http.MethodPost, "/sign-in",
			url.Values{"token": {h.tokens[access.RoleOperator] + "\n"}, "next": {next}}.Encode(), asForm)
		require.Equal(t, want, w.Header().Get("Location"))
		cookie, _, _ = strings.Cut(w.Header().Get("Set-Cookie"), ";")
	}
	from := func(site string) int {
		return h.do("", http.MethodPost,
			"/actions/withdraw?object=default/web", "seen=uid-1", asForm, header("Cookie", cookie),
			header("Sec-Fetch-Site", site)).Code
	}
	require.Equal(t, http.StatusForbidden, from("same-site"))
	require.Equal(t, http.StatusSeeOther, from("same-origin"))

	for _, form := range []string{
		"token=kst_wrong", "token=kst_wrong%zz", "token=", "token=" + strings.Repeat("kst_wrong", 5000),
	} {
		w := h.do("", http.MethodPost, "/sign-in", form, asForm)
		require.Contains(t, []int{http.StatusBadRequest, http.StatusUnauthorized}, w.Code)
		require.Empty(t, w.Header().Get("Set-Cookie"))
		require.NotContains(t, w.Body.String()+h.log.String(), "kst_wrong")
	}
	require.Contains(t, h.do("", http.MethodGet, "/sign-in", "", withRoleCertificate(access.RoleViewer)).Body.String(),
		"Continue with client certificate")
	require.NotEmpty(t,
		h.do("", http.MethodPost, "/sign-in", "next=", asForm, withRoleCertificate(access.RoleViewer)).Header().Get(
			"Set-Cookie"))
}

func TestPageResumesDeposits(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	address := []byte(strings.Repeat("\x07", 20))
	h.node.Must(fsmpb.NewCommand(&fsmpb.OpenAccount{
		Account: &fsmpb.Account{ChainId: 9, Address: address, GenesisHash: make([]byte, 32), NextNonce: 5},
	}))
	h.node.Must(fsmpb.NewCommand(&fsmpb.StopAccount{
		ChainId: 9, Account: address, Stop: &fsmpb.Stop{Reason: "foreign transaction", Nonce: 7},
	}))
	button := regexp.MustCompile(`/actions/resume[^"]+`).
		FindString(h.pageText("/ui/deposits", withBearer(h.tokens[access.RoleOperator])))
	require.NotEmpty(t, button)
	require.Equal(t, http.StatusSeeOther, h.openDialog(button)("name=0x070707"))
	require.Nil(t, h.node.View().Account(9, address).GetStop())
}
