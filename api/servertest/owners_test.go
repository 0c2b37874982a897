package servertest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// ofPool authenticates as an admin who is limited to a pool.
func (h *harness) ofPool(pool string) requestOption {
	h.Helper()
	token, hash := access.NewToken()
	h.admin(http.MethodPost, "/v1/tokens",
		fmt.Sprintf(`{"name":%q,"role":"admin","pools":[%q],"sha256":%q}`, pool, pool, hash), http.StatusOK)
	return withBearer(token)
}

func TestPodRuleNamesItsPools(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	h.change(func(c *api.Config) {
		c.Access.PodTokens = fakePods{
			"good": {Namespace: "default", Name: "web", UID: "uid-1", ServiceAccount: "validator"},
		}
		c.Access.Pods = podRules("default/validator=3:remote")
	})
	h.requireAttention("")
	h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
	require.Contains(t, h.requireAttention("access-spans-pools")[0].Text, "default, a")

	h.change(func(c *api.Config) { c.Access.Pods = podRules("default/validator=3:pool=a:remote") })
	h.requireAttention("")
	requireProblem(t, h.postAs(podToken("good"), `{"keys":1,"remoteSigner":true}`),
		http.StatusForbidden, problem.Forbidden, "")
	require.Equal(t, http.StatusAccepted, h.postAs(podToken("good"), `{"keys":1,"remoteSigner":true,"pool":"a"}`).Code)
	h.release("default", "web", 0, "")

	h.limitedToken(access.RoleViewer, []string{"default"}, nil)
	h.limitedToken(access.RoleOperator, []string{"other"}, nil)
	h.ofPool("a")
	h.requireAttention("")
	h.limitedToken(access.RoleOperator, []string{"default"}, nil)
	require.Contains(t, h.requireAttention("access-spans-pools")[0].Title, "Tokens of namespace default")
}

func TestLiftedBanOnKeystoresIsShownForADay(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.node.RaiseFeatureLevel()
		h.admin(http.MethodPut, "/v1/pools/a", external+`,"keystores":false}`, http.StatusOK)
		requireProblem(h.T,
			h.post(wire.AllocationRequest{Namespace: "default", Pod: "p", PodUID: "u", Keys: 1, Pool: "a"}, ""),
			http.StatusConflict, problem.NoKeystores, "")
		require.Equal(h, http.StatusForbidden,
			h.do("", http.MethodPut, "/v1/pools/a", external+"}", h.ofPool("a")).Code)
		h.requireAttention("")

		changed := read[wire.Pool](h.T, h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK))
		require.Contains(h, changed.Warnings[0], "allows keystores")
		h.advance(23 * time.Hour)
		require.Contains(h, h.requireAttention("keystores-allowed")[0].Text, "the-admin")
		h.admin(http.MethodDelete, "/v1/pools/a", "", http.StatusNoContent)
		require.Contains(h, h.requireAttention("keystores-allowed")[0].Text, "then deleted")
		h.advance(time.Hour + time.Second)
		h.requireAttention("")
	})
}

func TestOwnerCannotReserveAllOfferedIndexes(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	offer := func(pool, id string, as requestOption) int {
		lastKey := fmt.Sprintf(`{"id":%q,"count":%d,"from":%d}`, id, fsm.MaxOffer, fsm.MaxOffer-1)
		return h.do("", http.MethodPost, "/v1/pools/"+pool+"/offers", lastKey, as).Code
	}
	h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
	h.admin(http.MethodPut, "/v1/pools/b", external+"}", http.StatusOK)
	owner := h.ofPool("a")
	require.Equal(t, http.StatusOK, offer("a", "1", owner))
	require.Equal(t, http.StatusOK, offer("a", "2", owner))
	require.Equal(t, http.StatusConflict, offer("a", "3", owner))
	require.Equal(t, http.StatusOK, offer("a", "2", owner), "a repeat")
	require.Equal(t, http.StatusOK, offer("b", "1", h.ofPool("b")))
}

func TestExitLimitCountsEveryKindOfExitOnce(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	b := &fakeBeacon{validator: activeValidator()}
	h.change(func(c *api.Config) {
		c.Validators.Beacon = b
		c.Validators.ExitLimit = fsm.DailyExitLimit{Most: 2}
	})
	keys := h.assignKeys("web", "u1", 3).Keys
	ways := func(key string) [][2]string {
		return [][2]string{
			{"/v1/keys/" + key + "/exit", `{}`},
			{"/v1/keys/" + key + "/exit", `{"submit":true}`},
			{"/v1/signed-exits", `{"pubkeys":["` + key + `"]}`},
			{"/v1/exit-requests", `{"validatorIndex":"77","validatorPubkey":"` + key + `"}`},
		}
	}
	h.admin(http.MethodPost, "/v1/signed-exits", `{"pubkeys":["`+strings.Join(keys, `","`)+`"]}`, http.StatusConflict)
	for _, way := range append(ways(keys[0]), ways(keys[1])...) {
		h.admin(http.MethodPost, way[0], way[1], http.StatusOK)
	}
	h.change() // The next leader has only the state.
	submitted := len(b.submitted)
	for _, way := range ways(keys[2]) {
		requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, way[0], way[1]),
			http.StatusConflict, problem.ExitLimit, "")
	}
	require.Len(t, b.submitted, submitted)
	h.requireAttention("exit-overdue exit-limit") // The clock of the fake state is years behind.
	require.InDelta(t, 2, h.metric("pool_exits_today", "default"), 0)
}

func TestRefusedRequestOfTheEjectorNeedsAttention(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.node.RaiseFeatureLevel()
		b := &fakeBeacon{validator: activeValidator()}
		refused := &validators.RefusedExits{}
		reports := facts.NewReports(func() facts.Report {
			report := facts.Report{ID: "node-a"}
			for _, r := range refused.Recent(h.node.View(), time.Now()) {
				report.RefusedExits = append(report.RefusedExits, facts.RefusedExit(r))
			}
			return report
		}, inProcess(http.NotFound))
		h.change(func(c *api.Config) {
			c.Validators.Beacon = b
			c.Validators.RefusedExits = refused
			c.Validators.Chain = &validators.Chain{
				GenesisTime:    time.Now().Add(-24 * time.Hour),
				SecondsPerSlot: 12,
				SlotsPerEpoch:  32,
			}
			c.Overview.Reports = reports
		})
		h.collectReports()
		keys := h.assignKeys("web", "u1", 2).Keys
		request := func(role access.Role, key string, index int) int {
			body := fmt.Sprintf(
				`{"validatorIndex":"%d","validatorPubkey":%q,"blockNumber":15,"acknowledged":false,"later":[{}]}`,
				index, key)
			defer h.advance(5 * time.Second)
			return h.do(role, http.MethodPost, "/v1/exit-requests", body).Code
		}

		require.Equal(h, http.StatusUnauthorized, request("", keys[0], 77))
		require.NotContains(h, h.requireAttention("exit-refused")[0].Text, keys[0],
			"nobody may raise an alarm about a validator")
		h.advance(21 * time.Minute)
		h.requireAttention("")

		require.Equal(h, http.StatusBadRequest, request(access.RoleOperator, keys[0], 78))
		require.Equal(h, http.StatusBadRequest, request(access.RoleOperator, keys[1], 78))
		require.Contains(h, h.log.String(), `"exit request refused"`)
		h.advance(time.Hour)
		require.Len(h, h.requireAttention("exit-refused"), 2)
		require.Equal(h, http.StatusOK, request(access.RoleOperator, keys[0], 77))
		require.Equal(h, keys[1], h.requireAttention("exit-refused")[0].Object)
		h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
			Validators: []*fsmpb.Validator{{Pubkey: unhex(h.T, keys[1]), Status: "active_exiting"}},
		}))
		h.advance(5 * time.Second)
		h.requireAttention("")
	})
}

func TestOwnerTakesOverNoRetiredKeyOfAnotherPool(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	secret := foreignKeys(t, 1)[0]
	h.imports(secret)
	h.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{
		Pubkeys: [][]byte{unhex(t, h.key(secret).Pubkey)}, Reason: fsm.RetiredOperator, Force: true,
	}))
	h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
	recipient := h.seedStatus().Recipient
	sealed, err := recipient.Seal(wire.ImportInfo("cluster-1"), plaintextOf(t, secret))
	require.NoError(t, err)
	body, err := json.Marshal(wire.SealedKeys{Pool: "a", Recipient: recipient, Sealed: sealed})
	require.NoError(t, err)
	require.Equal(t, http.StatusForbidden,
		h.do("", http.MethodPost, "/v1/keys/import", string(body), h.ofPool("a")).Code)
	h.admin(http.MethodPost, "/v1/keys/import", string(body), http.StatusOK)
}
