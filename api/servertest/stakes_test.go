package servertest

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestStakeChangesAreCheckedOnTheBeaconChain(t *testing.T) {
	t.Parallel()
	b := &fakeBeacon{validator: activeValidator()}
	h, pubkey, _ := withExits(t, b)
	d := h.node.View().Deposit(pubkey[:])
	planner := &stake.Planner{Network: validator.Network{ChainID: d.GetChainId()}, Account: common.Address(d.GetAccount())}
	h.change(func(c *api.Config) { c.Validators.Stakes = planner })
	put := func(id, fields string, status int, want string) {
		t.Helper()
		w := h.do(access.RoleAdmin, http.MethodPut, "/v1/stake-changes/"+id, fmt.Sprintf(`{"pubkey":"%s",%s}`, pubkey, fields))
		require.Equal(t, status, w.Code, w.Body.String())
		require.Contains(t, w.Body.String(), want)
	}
	const exit, topUp = `"kind":"exit"`, `"kind":"top-up","amountGwei":1000000000`
	put("a", `"kind":"withdrawal"`, http.StatusBadRequest, "positive amount")
	b.validator.WithdrawalCredentials = validator.AddressCredentials([20]byte{0xee})
	put("a", exit, http.StatusConflict, "only the withdrawal address")
	b.validator.WithdrawalCredentials, b.validator.ActivationEpoch = validator.AddressCredentials(planner.Account), 1<<40
	put("a", exit, http.StatusConflict, "recently")
	b.validator.ActivationEpoch = 0
	put("a", exit, http.StatusOK, `"planned"`)
	put("a", topUp, http.StatusConflict, "another stake change")
	put("b", topUp, http.StatusConflict, "unfinished")

	b.validator = nil
	put("a", exit, http.StatusOK, `"planned"`)
	put("b", exit, http.StatusConflict, stake.StatusQueued)
	planner.Network.ChainID++
	put("b", topUp, http.StatusConflict, "no final deposit")
	require.Contains(t, h.do(access.RoleViewer, http.MethodGet, "/v1/stake-changes", "").Body.String(), `"id":"a"`)
	require.Contains(t, h.get("/v1/stake-changes/a").Body.String(), `"kind":"exit"`)
}
