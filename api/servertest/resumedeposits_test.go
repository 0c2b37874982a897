package servertest

import (
	"bytes"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestResumeDeposits(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	const path = "/v1/deposits/resume"
	address := bytes.Repeat([]byte{7}, 20)
	genesis := bytes.Repeat([]byte{8}, 32)
	h.node.Must(fsmpb.NewCommand(&fsmpb.OpenAccount{
		Account: &fsmpb.Account{ChainId: 9, Address: address, GenesisHash: genesis, NextNonce: 5},
	}))
	h.node.Must(fsmpb.NewCommand(&fsmpb.StopAccount{
		ChainId: 9, Account: address, Stop: &fsmpb.Stop{Reason: "foreign transaction", Nonce: 7},
	}))
	stopped := func() bool { return h.node.View().Account(9, address).GetStop() != nil }

	const seen = `{"chainId":9,"account":"0x0707070707070707070707070707070707070707","nonce":%d}`

	stop := read[wire.DepositPage](t, h.get("/v1/deposits")).Accounts[0].Stop
	require.Equal(t, "foreign transaction", stop.Reason)
	body := fmt.Sprintf(seen, stop.Nonce)
	requireProblem(t, h.do(access.RoleViewer, http.MethodPost, path, body), 403, problem.Forbidden, "")
	requireProblem(t, h.do(access.RoleOperator, http.MethodPost, path, fmt.Sprintf(seen, 6)), 409,
		problem.StaleStop, "")
	requireProblem(t, h.do(access.RoleOperator, http.MethodPost, path, fmt.Sprintf(seen, -1)), 400,
		problem.InvalidField, "nonce")
	requireProblem(t, h.do(access.RoleOperator, http.MethodPost, path, `{"chainId":9,"account":"0x07","nonce":7}`), 400,
		problem.InvalidField, "account")
	requireProblem(t, h.do(access.RoleOperator, http.MethodPost, path,
		`{"chainId":8,"account":"0x0707070707070707070707070707070707070707","nonce":7}`), 404, problem.NotFound, "")
	require.True(t, stopped())
	require.Equal(t, http.StatusNoContent, h.do(access.RoleOperator, http.MethodPost, path, body).Code)
	require.False(t, stopped())
	require.Equal(t, http.StatusNoContent,
		h.do(access.RoleOperator, http.MethodPost, path, body).Code, "a repeat changes nothing")
	require.Zero(t, read[wire.DepositPage](t, h.get("/v1/deposits")).Accounts[0].Stop)
	last := h.node.proposed[len(h.node.proposed)-1]
	require.NotNil(t, last.GetResumeDeposits())
	require.Equal(t, "the-operator", last.GetCaller().GetName())

	var audited []string
	for a := range h.node.View().Audit(0) {
		audited = append(audited, a.GetAction()+" by "+a.GetCaller().GetName())
	}
	require.Contains(t, audited, "deposits.resume by the-operator")
}

func TestResumeDepositsEndsOnlyStopsThatWereSeen(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	address := bytes.Repeat([]byte{7}, 20)
	h.node.Must(fsmpb.NewCommand(&fsmpb.OpenAccount{
		Account: &fsmpb.Account{ChainId: 9, Address: address, GenesisHash: bytes.Repeat([]byte{8}, 32), NextNonce: 5},
	}))
	var seen []string
	for _, reason := range []string{"foreign transaction", fsm.ForkStop} {
		h.node.Must(fsmpb.NewCommand(&fsmpb.StopAccount{
			ChainId: 9, Account: address, Stop: &fsmpb.Stop{Reason: reason, Nonce: 7},
		}))
		stop := h.node.View().Account(9, address).GetStop()
		seen = append(seen, fmt.Sprintf(`{"chainId":9,"account":"0x%x","nonce":7,"reason":%q}`,
			address, stop.GetReason()))
	}
	require.Contains(t, seen[1], "; also: ", "the command line splits the reasons here")
	requireProblem(t, h.do(access.RoleOperator, http.MethodPost, "/v1/deposits/resume", seen[0]),
		409, problem.StaleStop, "")
	for range 2 {
		h.admin(http.MethodPost, "/v1/deposits/resume", seen[1], http.StatusNoContent)
	}
}
