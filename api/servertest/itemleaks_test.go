package servertest

import (
	"cmp"
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/signerreason"
)

// The record of each scene calls [leakIn] for every item of every caller with limits, and every
// kind must have a scene. So a new kind is checked without an entry here.

var (
	addressInText = regexp.MustCompile(`\b0x[0-9a-fA-F]{40}\b`)
	hostInText    = regexp.MustCompile(`\w://\S+|\b\d+(\.\d+){3}\b|\b[a-z][\w.-]*:\d{2,5}\b`)
	sumInText     = regexp.MustCompile(`\d (ETH|[gG]?wei|deposits?)\b`)
)

// withOwnAddresses has the kinds that name the fee recipient of the caller's pool, or an address
// that the chain shows for her key.
var withOwnAddresses = []*attention.Kind{attention.BlockPaidElsewhere, attention.RestoreRedirects}

// leakIn returns the first address, host, sum or secret in an item, or "".
func leakIn(it wire.AttentionItem, secrets []string) string {
	text := strings.Join([]string{it.Object, it.Title, it.Text, it.Action, it.Command}, "\n")
	for _, secret := range secrets {
		if strings.Contains(text, secret) {
			return secret
		}
	}
	if address := addressInText.FindString(
		text,
	); address != "" &&
		!slices.Contains(withOwnAddresses, attention.Of(it)) {
		return address
	}
	return cmp.Or(hostInText.FindString(text), sumInText.FindString(text))
}

// clusterSecrets returns the funding account, and the hosts and raw errors that the state and the
// members' reports have now. It marks a short one by the words that come before it in an item.
func clusterSecrets(h *harness) []string {
	secrets := []string{httpserver.Hex(apitest.Account[:])}
	add := func(text string) {
		switch {
		case len(text) > 8:
			secrets = append(secrets, text)
		case text != "":
			secrets = append(secrets, "node "+text+" ", ": "+text+".", "("+text+")")
		}
	}
	view := h.node.View()
	add(view.DepositStatus().GetDetail())
	for a := range view.Accounts() {
		// The reason of a front-run is also that of the key's retirement, which its owner reads.
		if reason := view.StopOf(a).GetReason(); !strings.HasPrefix(reason, fsm.FrontRun) {
			add(reason)
		}
	}
	for _, r := range h.cfg.Overview.Reports.All() {
		for _, detail := range r.Failing {
			add(detail)
		}
		if r.TokenReviews != nil {
			add(r.TokenReviews.Reason)
		}
		r.RefusedExits = nil // The caller herself got these errors.
		r.Refusals = slices.DeleteFunc(slices.Clone(r.Refusals), func(refused wire.SigningRefusals) bool {
			return refused.Reason == string(signerreason.Malformed)
		})
		data, err := json.Marshal(r)
		require.NoError(h, err)
		for _, match := range rawField.FindAllSubmatch(data, -1) {
			var text string
			require.NoError(h, json.Unmarshal(match[1], &text))
			add(text)
		}
	}
	return secrets
}

var rawField = regexp.MustCompile(`(?i)"(?:host|detail|problem|error)":("(?:[^"\\]|\\.)*")`)

func TestLeaksInItemsAreFound(t *testing.T) {
	t.Parallel()
	for text, leak := range map[string]string{
		"Send it to 0x" + strings.Repeat("a", 40) + ".": "0x" + strings.Repeat("a", 40),
		"Beacon node teku-0:5052 is behind.":            "teku-0:5052",
		"It cannot reach 192.0.2.1.":                    "192.0.2.1",
		"It lacks 32.5 ETH.":                            "5 ETH",
		"25 deposits wait.":                             "5 deposits",
		"It failed: disk on fire.":                      "disk on fire",
		"Key 0x" + strings.Repeat("a", 96) + " waits.":  "",
	} {
		require.Equal(t, leak, leakIn(wire.AttentionItem{Text: text}, []string{"disk on fire"}))
	}
}

func TestLimitedCallersLearnOnlyTheCodeOfWaitingDeposits(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		const raw = "geth.internal refuses"
		own := h.limitedToken(access.RoleOperator, []string{"default"}, nil)
		other := h.limitedToken(access.RoleViewer, []string{"other"}, nil)
		project := h.limitedToken(access.RoleViewer, nil, []string{"p"})
		owner := h.ofPool("default")
		h.node.deposit("chain-unreachable", raw)
		h.allocate("web", "u", 1, "")
		h.node.generate()
		h.advance(time.Minute)
		for _, path := range []string{
			"/v1/overview", "/v1/attention", "/v1/deposits", "/v1/allocations/default/web",
			"/ui/overview", "/ui/deposits", "/ui/pod?open=default/web",
		} {
			require.Contains(h, h.get(path).Body.String(), raw, path)
			for _, as := range []requestOption{own, owner} {
				body := h.get(path, as).Body.String()
				require.NotContains(h, body, raw, path)
				require.Contains(h, body, "execution client is unreachable", path)
			}
			for _, as := range []requestOption{other, project} {
				require.NotContains(h, h.get(path, as).Body.String(), "chain-unreachable", path)
			}
		}
		require.Equal(h, 1, int(h.overview(owner).Deposits.Pending))
		h.node.RaiseFeatureLevel()
		h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
		require.Zero(h, h.overview(h.ofPool("a")).Deposits.Pending)
		for _, as := range []requestOption{own, owner, project} {
			require.Equal(h, http.StatusForbidden, h.get("/metrics", as).Code)
		}
	})
}

func TestLimitedCallersReadNoHostsInRefusals(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		refused := func(reason signerreason.Code, detail string) wire.SigningRefusals {
			return wire.SigningRefusals{
				Namespace: "default", Pod: "web", Reason: string(reason), Detail: detail, Count: 1,
				First: time.Now(), Last: time.Now(),
			}
		}
		h.assignKeys("web", "u", 1)
		_, exchange := h.withReports(facts.Report{Signer: true, Refusals: []wire.SigningRefusals{
			refused(signerreason.Unconfirmed, "teku.internal differs"),
			refused("a-later-reason", "teku.internal failed"),
			refused(signerreason.Malformed, "the type is missing"),
		}}, http.NotFound)
		exchange()
		own := h.limitedToken(access.RoleViewer, []string{"default"}, nil)
		for _, path := range []string{"/v1/overview", "/v1/health", "/ui/pod?open=default/web"} {
			require.Contains(h, h.get(path).Body.String(), "teku.internal", path)
			require.NotContains(h, h.get(path, own).Body.String(), "teku.internal", path)
			require.Contains(h, h.get(path, own).Body.String(), "the type is missing", path)
		}
	})
}

func TestLimitedCallersListOnlyTheirOwnRetiredKeys(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	h.node.RaiseFeatureLevel()
	held := h.assignKeys("web", "u", 1).Keys[0]
	h.admin(http.MethodPut, "/v1/pools/a", strings.Replace(external, "default", "team", 1)+"}", http.StatusOK)
	h.admin(http.MethodPost, "/v1/pools/a/offers", `{"id":"x","count":1}`, http.StatusOK)
	ofPool := read[wire.KeyPage](t, h.get("/v1/keys?pool=a")).Keys[0].Pubkey
	h.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{
		Pubkeys: [][]byte{unhex(t, held), unhex(t, ofPool)}, Reason: fsm.RetiredOperator, Detail: "audit", Force: true,
	}))
	inNamespace := func(name string) requestOption { return h.limitedToken(access.RoleViewer, []string{name}, nil) }
	for name, tc := range map[string]struct {
		as requestOption
		// She can list the keys in listed, and learns of those in bare only that they are retired.
		listed, bare []string
	}{
		"last holder":         {inNamespace("default"), []string{held}, nil},
		"namespace of a pool": {inNamespace("team"), nil, []string{held, ofPool}},
		"other namespace":     {inNamespace("other"), nil, []string{held}},
		"owner":               {h.ofPool("a"), []string{ofPool}, nil},
		"project":             {h.limitedToken(access.RoleViewer, nil, []string{"p"}), nil, nil},
		"pod":                 {withBearer(h.tokenOfPod("v1")), nil, []string{held, ofPool}},
	} {
		list := h.get("/v1/keys?state=retired", tc.as).Body.String()
		for _, key := range []string{held, ofPool} {
			require.Equal(t, slices.Contains(tc.listed, key), strings.Contains(list, key), name)
			switch w := h.get("/v1/keys/"+key, tc.as); {
			case slices.Contains(tc.listed, key):
				require.Equal(t, "audit", read[wire.Key](t, w).RetiredDetail, name)
			case slices.Contains(tc.bare, key):
				require.Equal(t, wire.Key{Pubkey: key, State: wire.KeyStateRetired}, read[wire.Key](t, w), name)
			default:
				require.Equal(t, http.StatusNotFound, w.Code, name)
			}
		}
	}
}

func TestLimitedCallersReadNoDetailsOfMembers(t *testing.T) {
	t.Parallel()
	h := newHarness(t, func(c *api.Config) {
		c.Operation.DepositEvents = func() wire.DepositEvents {
			return wire.DepositEvents{Waiting: wire.Reason{Code: "chain-unreachable", Detail: "geth.internal refuses"}}
		}
	})
	require.Contains(t, h.get("/v1/cluster").Body.String(), "geth.internal")
	limited := h.get("/v1/cluster", h.limitedToken(access.RoleViewer, []string{"default"}, nil))
	require.NotContains(t, limited.Body.String(), "geth.internal")
	require.NotEmpty(t, read[wire.Cluster](t, limited).Nodes)
}
