package servertest

import (
	"bytes"
	"net/http"
	"regexp"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const confirmWithHold = `{"number":1,"validatorsStopped":true,"noDeposits":true,"holdDeposits":true}`

func TestHeldPaymentsAreShownBeforeTheyResume(t *testing.T) {
	t.Parallel()
	const own = "0x2222222222222222222222222222222222222222"
	h := seeded(t, func(c *api.Config) {
		c.Validators.DefaultPool = wire.PoolSpec{AmountGwei: 32e9, WithdrawalAddress: own}
	})
	h.node.RaiseFeatureLevel()
	owner := common.HexToAddress(poolOwner)
	h.node.Must(fsmpb.NewCommand(&fsmpb.PutPool{
		Name:     "acme",
		Settings: &fsmpb.PoolSettings{WithdrawalAddress: owner[:], AmountGwei: 32e9, Copies: 1, SharedKeys: 3},
	}))
	h.node.restored()
	restore := read[wire.Restore](t, h.get("/v1/restore"))
	require.True(t, restore.CanHoldDeposits)
	require.Equal(t, []wire.UnpaidOrder{{Pool: "acme", Keys: 3, AmountGwei: 32e9, WithdrawalAddress: owner.Hex()}},
		restore.UnpaidOrders)

	h.admin(http.MethodPost, "/v1/restore/confirm", confirmWithHold, http.StatusNoContent)
	h.node.Must(fsmpb.NewCommand(&fsmpb.OpenAccount{
		Account: &fsmpb.Account{
			ChainId:     9,
			Address:     bytes.Repeat([]byte{7}, 20),
			GenesisHash: make([]byte, 32),
			NextNonce:   5,
		},
	}))
	restore = read[wire.Restore](t, h.get("/v1/restore"))
	require.True(t, restore.DepositsStopped)
	require.Equal(t, []string{"the backup has unpaid orders of pool acme", "the confirmation asked for it"},
		restore.HoldReasons)
	reason := read[wire.DepositPage](t, h.get("/v1/deposits")).Accounts[0].Stop.Reason
	require.Contains(t, reason, fsm.HeldStop)
	require.NotContains(t, reason, "acme", "the pods of other pools read it")

	asOperator := withBearer(h.tokens[access.RoleOperator])
	button := regexp.MustCompile(`/actions/resume[^"]+`).FindString(h.pageText("/ui/deposits", asOperator))
	require.Contains(t, h.pageText(button, asOperator),
		"pool acme, 3 deposits of 32 ETH (96 ETH in all), withdrawals to "+owner.Hex())
	submit := h.openDialog(button)
	h.do(access.RoleOperator, http.MethodPost, "/v1/allocations", body(nil))
	require.Equal(t, http.StatusConflict, submit("name=0x070707"), "the dialog did not show the pod's order")
	require.Contains(t, h.pageText(button, asOperator), "withdrawals to "+own)
	require.Equal(t, http.StatusSeeOther, h.openDialog(button)("name=0x070707"))
	require.False(t, h.node.View().PaymentsHeld())
}

func TestEveryConfirmationHoldsPayments(t *testing.T) {
	t.Parallel()
	const plain = `{"number":1,"validatorsStopped":true,"noDeposits":true}`
	h := seeded(t)
	h.node.RaiseFeatureLevel()
	h.node.restored()
	h.admin(http.MethodPost, "/v1/restore/confirm", plain, http.StatusNoContent)
	require.True(t, h.node.View().PaymentsHeld())

	account := &fsmpb.Account{ChainId: 9, Address: bytes.Repeat([]byte{7}, 20), GenesisHash: make([]byte, 32)}
	h.node.Must(fsmpb.NewCommand(&fsmpb.OpenAccount{Account: account}))
	h.node.Must(fsmpb.NewCommand(&fsmpb.ResumeDeposits{ChainId: 9, Account: account.GetAddress()}))
	h.admin(http.MethodPost, "/v1/restore/confirm", plain, http.StatusNoContent)
	h.admin(http.MethodPost, "/v1/restore/confirm", confirmWithHold, http.StatusConflict)
	require.False(t, h.node.View().PaymentsHeld(), "a late repetition undoes no resume")
}
