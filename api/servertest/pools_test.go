package servertest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	poolOwner = "0x00000000000000000000000000000000000000A1"
	external  = `{"namespaces":["default"],"payer":"external","withdrawalAddress":"` + poolOwner + `"`
)

func withPools(t *testing.T) *harness {
	t.Helper()
	h := withHistory(t)
	h.node.RaiseFeatureLevel()
	h.change(func(c *api.Config) {
		c.Validators.Stakes = &stake.Planner{
			Network: validator.Network{Name: "custom"}, Allowed: []common.Address{common.HexToAddress(poolOwner)},
		}
	})
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveOffers{SearchedTo: 1, SearchDone: true}))
	return h
}

func (h *harness) admin(method, path, body string, status int) *httptest.ResponseRecorder {
	h.Helper()
	w := h.do(access.RoleAdmin, method, path, body)
	require.Equal(h, status, w.Code, w.Body.String())
	return w
}

func TestInvalidPoolIsRefused(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	before := h.node.proposals()
	for more, field := range map[string]string{
		`"namespaces":[]`: "namespaces", `"payer":"lido"`: "payer",
		`"amountGwei":33000000000`: "amountGwei", `"amountGwei":32`: "amountGwei",
		`"withdrawalAddress":"0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAeD"`:                   "withdrawalAddress",
		`"withdrawalAddress":"0x0000000000000000000000000000000000000000"`:                   "withdrawalAddress",
		`"payer":"cluster","withdrawalAddress":"0x0000000000000000000000000000000000000002"`: "withdrawalAddress",
		`"feeRecipient":"0x12"`: "feeRecipient", `"gasLimit":60`: "gasLimit",
		`"maxKeys":-1`: "maxKeys", `"shared":{"copies":4}`: "shared.copies",
		`"shared":{"copies":1,"keys":5}`:                                   "shared.keys",
		`"withdrawalAddress":"0x00000000219ab540356cBB839Cbe05303d7705Fa"`: "withdrawalAddress",
		`"feeRecipient":"0x00000000219ab540356cbb839cbe05303d7705fa"`:      "feeRecipient",
	} {
		var spec map[string]any
		require.NoError(t, json.Unmarshal([]byte(external+","+more+"}"), &spec))
		body, err := json.Marshal(spec)
		require.NoError(t, err)
		requireProblem(t, h.do(access.RoleAdmin, http.MethodPut, "/v1/pools/a", string(body)),
			http.StatusBadRequest, problem.InvalidField, field)
	}
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPut, "/v1/pools/default", external+"}"), http.StatusBadRequest,
		problem.InvalidField, "name")
	h.admin(http.MethodPut, "/v1/pools/a?dryRun=true", external+"}", http.StatusOK)
	requireProblem(t, h.get("/v1/keys?pool=a"), http.StatusNotFound, problem.NotFound, "pool")
	requireProblem(t,
		h.post(wire.AllocationRequest{Namespace: "default", Pod: "p", PodUID: "u", Keys: 1, Pool: "a"}, ""),
		http.StatusNotFound, problem.NotFound, "pool")
	require.Equal(t, before, h.node.proposals())
}

func TestChangeOfOwnerWarnsAboutSignedDeposits(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	h.node.Must(fsmpb.NewCommand(&fsmpb.PutPool{
		Name: "a", Settings: &fsmpb.PoolSettings{
			WithdrawalAddress: apitest.Account[:], AmountGwei: 32e9, Copies: 1, SharedKeys: 2,
		},
	}))
	warnings := func() []string {
		return read[wire.Pool](t,
			h.admin(http.MethodPut, "/v1/pools/a?dryRun=true", external+"}", http.StatusOK)).Warnings
	}
	h.node.generate()
	require.Empty(t, warnings())
	h.node.sign()
	require.Contains(t, strings.Join(warnings(), "\n"),
		"2 pending deposits stay "+validator.AddressCredentials(apitest.Account).String())
}

func TestOffersAreRepeatableAndCanBeRegistered(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
	offer := func(h *harness, body string) wire.DepositDataPage {
		return read[wire.DepositDataPage](t, h.admin(http.MethodPost, "/v1/pools/a/offers", body, http.StatusOK))
	}
	first := offer(h, `{"id":"x","count":2}`)
	require.Equal(t, first, offer(h, `{"id":"x","count":2}`))
	second := offer(h, `{"id":"y","count":1,"amountGwei":1000000000}`)
	all := read[wire.DepositDataPage](t,
		h.admin(http.MethodGet, "/v1/pools/a/deposit-data", "", http.StatusOK)).Deposits
	require.Equal(t, slices.Concat(first.Deposits, second.Deposits), all)
	waits := h.post(wire.AllocationRequest{Namespace: "default", Pod: "p", PodUID: "u", Keys: 1, Pool: "a"}, "")
	require.Equal(t, "pool-empty", read[wire.PendingAllocation](t, waits).Reason.Code)
	requireProblem(t, h.do(access.RoleAdmin, http.MethodDelete, "/v1/pools/a", ""),
		http.StatusConflict, problem.InUse, "")
	h.admin(http.MethodPost, "/v1/keys/"+all[0].Pubkey+"/retire", `{"reason":"r"}`, http.StatusOK)
	h.admin(http.MethodPost, "/v1/pools/a/offers", `{"id":"x","count":2}`, http.StatusConflict)

	successor := withPools(t) // with the same seed
	successor.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
	register := func(d wire.DepositData, status int) *httptest.ResponseRecorder {
		body, err := json.Marshal(wire.Registration{Deposits: []wire.DepositData{d}})
		require.NoError(t, err)
		return successor.admin(http.MethodPost, "/v1/pools/a/registrations", string(body), status)
	}
	require.Empty(t, read[wire.Registered](t, register(all[2], http.StatusOK)).Missing)
	require.NotContains(t, all, offer(successor, `{"id":"x","count":1}`).Deposits[0])
	all[1].AmountGwei--
	register(all[1], http.StatusBadRequest)
}

// Deposit data leaves the cluster only for keys that the log has, and a repeat offers no further
// ones.
func TestOfferSurvivesALeaderFailure(t *testing.T) {
	t.Parallel()
	for _, logged := range []bool{false, true} {
		h := withPools(t)
		h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
		h.node.onPropose = func(apply func() (any, error)) (any, error) {
			if logged {
				_, _ = apply()
			}
			return nil, node.ErrUnknownOutcome
		}
		w := h.do(access.RoleAdmin, http.MethodPost, "/v1/pools/a/offers", `{"id":"x","count":2}`)
		requireProblem(t, w, http.StatusServiceUnavailable, problem.OutcomeUnknown, "")
		h.node.onPropose = nil
		h.change() // the next leader remembers nothing
		page := read[wire.DepositDataPage](t,
			h.admin(http.MethodPost, "/v1/pools/a/offers", `{"id":"x","count":2}`, http.StatusOK))
		require.Len(t, page.Deposits, 2)
		require.Len(t, slices.Collect(h.node.View().AwaitedKeys()), 2)
	}
}

func TestPoolCallerHasNoAccessToOtherPools(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	beacon := &fakeBeacon{validator: activeValidator()}
	h.change(func(c *api.Config) { c.Validators.Beacon = beacon })
	keys := map[string]string{}
	for _, pool := range []string{"mine", "secret"} {
		h.admin(http.MethodPut, "/v1/pools/"+pool,
			strings.Replace(external, "external", "cluster", 1)+"}", http.StatusOK)
		a := h.assignKeys("pod-"+pool, "uid-"+pool, 1)
		h.admin(http.MethodDelete, fmt.Sprintf("/v1/allocations/default/pod-%s?fence=%d", pool, a.Fence),
			"", http.StatusNoContent)
		h.admin(http.MethodPost, "/v1/keys/move",
			fmt.Sprintf(`{"pool":%q,"pubkeys":[%q]}`, pool, a.Keys[0]), http.StatusNoContent)
		keys[pool] = a.Keys[0]
		got := h.post(wire.AllocationRequest{
			Namespace: "default", Pod: "pod-" + pool, PodUID: "new-" + pool, Keys: 1, Pool: pool,
		}, "")
		require.Equal(t, pool, read[wire.Allocation](t, got).Pool)
	}
	token, hash := access.NewToken()
	h.admin(http.MethodPost, "/v1/tokens",
		`{"name":"m","role":"admin","pools":["mine"],"sha256":"`+hash+`"}`, http.StatusOK)
	do := func(method, path, body string) *httptest.ResponseRecorder {
		return h.do("", method, path, body, withBearer(token))
	}
	for _, path := range []string{
		"/v1/keys", "/v1/deposits", "/v1/allocations", "/assignments", "/assignments.csv", "/v1/pools", "/v1/overview",
		"/ui/assignments?by=key", "/ui/deposits", "/ui/activity",
	} {
		w := do(http.MethodGet, path, "")
		require.Equal(t, http.StatusOK, w.Code, path)
		require.NotContains(t, w.Body.String(), "secret", path)
		require.NotContains(t, w.Body.String(), keys["secret"][:12], path)
		require.True(t,
			strings.Contains(w.Body.String(), "mine") || strings.Contains(w.Body.String(), keys["mine"]), path)
	}
	before := h.node.proposals()
	exit := `{"validatorIndex":"77","validatorPubkey":"%s"}`
	for _, r := range [][3]string{
		{"GET", "/v1/pools/secret"},
		{"GET", "/v1/keys?pool=secret"},
		{"GET", "/v1/keys/" + keys["secret"]},
		{"GET", "/v1/allocations/default/pod-secret"},
		{"DELETE", "/v1/allocations/default/pod-secret?fence=1"},
		{"POST", "/v1/allocations", `{"namespace":"default","pod":"x","podUid":"x","keys":1}`},
		{"POST", "/v1/allocations", `{"namespace":"default","pod":"x","podUid":"x","keys":1,"pool":"secret"}`},
		{"POST", "/v1/allocations", `{"namespace":"default","pod":"pod-secret","podUid":"x","keys":1,"pool":"mine"}`},
		{"POST", "/v1/keys/" + keys["secret"] + "/exit", `{"submit":false}`},
		{"POST", "/v1/signed-exits", `{"pubkeys":["` + keys["mine"] + `","` + keys["secret"] + `"]}`},
		{"POST", "/v1/exit-requests", fmt.Sprintf(exit, keys["secret"])},
		{"POST", "/v1/keys/" + keys["secret"] + "/retire", `{"reason":"r"}`},
		{"POST", "/v1/pools/secret/offers", `{"id":"a","count":1}`},
		{"POST", "/v1/keys/move", `{"pool":"mine","pubkeys":["` + keys["secret"] + `"]}`},
		{"PUT", "/v1/pools/mine", external + "}"},
	} {
		require.Contains(t, []int{http.StatusForbidden, http.StatusNotFound}, do(r[0], r[1], r[2]).Code, r)
	}
	require.Equal(t, before, h.node.proposals())
	for range 2 { // the ejector repeats its request
		require.Equal(t, http.StatusOK, do(http.MethodPost, "/v1/exit-requests", fmt.Sprintf(exit, keys["mine"])).Code)
		beacon.validator.ExitEpoch = 30
	}
	require.Len(t, beacon.submitted, 1)
}
