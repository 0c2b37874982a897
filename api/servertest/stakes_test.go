package servertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// planStakes lets the funding account of a key's deposit change stakes.
func (h *harness) planStakes(pubkey validator.PublicKey) *stake.Planner {
	d := h.node.View().Deposit(pubkey[:])
	planner := &stake.Planner{
		Network: validator.Network{ChainID: d.GetChainId()},
		Account: common.Address(d.GetAccount()),
	}
	h.change(func(c *api.Config) { c.Validators.Stakes = planner })
	return planner
}

// refusesStake checks that both the preview and the change are refused.
func (h *harness) refusesStake(op wire.StakeOperation, reason string) {
	h.Helper()
	body, err := json.Marshal(op)
	require.NoError(h, err)
	for method, path := range map[string]string{
		http.MethodPost: "/v1/stake-preview",
		http.MethodPut:  "/v1/stake-changes/x",
	} {
		w := h.do(access.RoleAdmin, method, path, string(body))
		require.Contains(h, requireProblem(h.T, w, http.StatusConflict, problem.WrongState, "").Detail, reason)
	}
}

func TestTopUpGoesOnlyToKeysInUseAndTheirOwners(t *testing.T) {
	t.Parallel()
	b := &fakeBeacon{validator: activeValidator()}
	h, own, _ := withExits(t, b)
	planner := h.planStakes(own)
	topUp := wire.StakeOperation{Pubkey: own.String(), Kind: wire.StakeOperationKindTopUp, AmountGwei: 2000e9}
	b.validator.WithdrawalCredentials = validator.CompoundingCredentials([20]byte{0xba, 0xd})
	h.refusesStake(topUp, "belongs to withdrawal address "+common.Address{0xba, 0xd}.Hex())
	b.validator.WithdrawalCredentials = validator.BLSCredentials(validator.PublicKey{1})
	h.refusesStake(topUp, "another party's deposit came first")

	b.validator.WithdrawalCredentials = validator.CompoundingCredentials(planner.Account)
	leaked := h.assignKeys("web-1", "uid-2", 1).Keys[0]
	require.Equal(t, http.StatusOK, h.do(access.RoleAdmin, http.MethodPost, "/v1/keys/"+leaked+"/retire",
		`{"reason":"leaked","force":true}`).Code)
	h.refusesStake(wire.StakeOperation{
		Pubkey: own.String(),
		Kind:   wire.StakeOperationKindConsolidation,
		Target: leaked,
	},
		"retired (operator)")

	require.Equal(t, http.StatusAccepted, h.allocate("web-2", "uid-3", 1, "").Code)
	h.node.generate()
	foreign := slices.Collect(h.node.View().ToSign())[0].GetPubkey()
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveDeposits{Observations: []*fsmpb.Observation{
		{Pubkey: foreign, Kind: fsmpb.Observation_KIND_FOREIGN, Reason: "third-party deposit"},
	}}))
	topUp.Pubkey = validator.PublicKey(foreign).String()
	h.refusesStake(topUp, "retired (foreign)")
}

func TestStakeChangesThatTheChainIgnoresAreRefused(t *testing.T) {
	t.Parallel()
	b := &fakeBeacon{validator: activeValidator()}
	h, own, path := withExits(t, b)
	v := b.validator
	v.WithdrawalCredentials = validator.CompoundingCredentials(h.planStakes(own).Account)
	v.BalanceGwei = 40e9
	v.PendingGwei = 5
	v.LastPendingEpoch = 300
	const pending = "a partial withdrawal of 5 gwei is pending"
	h.refusesStake(wire.StakeOperation{Pubkey: own.String(), Kind: wire.StakeOperationKindExit}, pending)
	require.Contains(t,
		read[wire.ExitPreview](t, h.do(access.RoleOperator, http.MethodGet, path, "")).Obstacle, pending)
	requireProblem(t, h.do(access.RoleOperator, http.MethodPost, path, `{"submit":true}`),
		http.StatusConflict, problem.WrongState, "")

	obstacle := "the queue is full"
	h.change(func(c *api.Config) {
		c.Validators.QueueObstacle = func(context.Context, *fsmpb.StakeOperation) (string, error) {
			return obstacle, nil
		}
	})
	h.refusesStake(wire.StakeOperation{Pubkey: own.String(), Kind: wire.StakeOperationKindWithdrawal, AmountGwei: 1},
		obstacle)
	obstacle = ""
	w := h.do(access.RoleAdmin, http.MethodPut, "/v1/stake-changes/x",
		fmt.Sprintf(`{"pubkey":"%s","kind":"withdrawal","amountGwei":1}`, own))
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	require.EqualValues(t, 300, h.node.View().StakeChange("x").GetEarlier().GetLastEpoch())
}

func TestIgnoredStakeChangeFailsAndRaisesAnItem(t *testing.T) {
	t.Parallel()
	withFakeTime(t, ignoreRequest)
}

func ignoreRequest(h *harness) {
	key := unhex(h.T, h.assignKeys("web", "u1", 1).Keys[0])
	d := h.node.View().Deposit(key)
	change := &fsmpb.PlanStakeChange{
		Id: "x", Operation: &fsmpb.StakeOperation{Kind: fsmpb.StakeOperation_KIND_EXIT, Pubkey: d.GetPubkey()},
		ChainId: d.GetChainId(), Account: d.GetAccount(), Credentials: d.GetCredentials(),
	}
	h.node.Must(fsmpb.NewCommand(change))
	tx := make([]byte, 32)
	attempt := &fsmpb.Attempt{
		Nonce:  h.node.View().Account(change.GetChainId(), change.GetAccount()).GetNextNonce(),
		TxHash: tx,
		Raw:    []byte{1},
	}
	h.node.Must(fsmpb.NewCommand(&fsmpb.SignStakeChange{Id: "x", Attempt: attempt}))
	for _, step := range []struct {
		outcome *fsmpb.FinishStakeChange
		want    string
	}{
		{
			&fsmpb.FinishStakeChange{
				From:    fsmpb.StakeChange_STATE_PENDING,
				To:      fsmpb.StakeChange_STATE_FINAL,
				Verdict: fsmpb.Verdict_VERDICT_AWAITED,
			}, "final awaited",
		},
		{&fsmpb.FinishStakeChange{
			From:    fsmpb.StakeChange_STATE_FINAL,
			Verdict: fsmpb.Verdict_VERDICT_IGNORED,
		}, "failed ignored"},
	} {
		step.outcome.Id = "x"
		step.outcome.TxHash = tx
		h.node.Must(fsmpb.NewCommand(step.outcome))
		s := read[wire.StakeChange](h.T, h.get("/v1/stake-changes/x"))
		require.Equal(h, step.want, fmt.Sprint(s.State, " ", s.BeaconChain))
	}
	h.requireAttention("stake-change-ignored")
}

func TestStakeChangesAreCheckedOnTheBeaconChain(t *testing.T) {
	t.Parallel()
	b := &fakeBeacon{validator: activeValidator()}
	h, pubkey, _ := withExits(t, b)
	planner := h.planStakes(pubkey)
	put := func(id, fields string, status int, want string) {
		t.Helper()
		w := h.do(access.RoleAdmin, http.MethodPut, "/v1/stake-changes/"+id,
			fmt.Sprintf(`{"pubkey":"%s",%s}`, pubkey, fields))
		require.Equal(t, status, w.Code, w.Body.String())
		require.Contains(t, w.Body.String(), want)
	}
	const (
		exit  = `"kind":"exit"`
		topUp = `"kind":"top-up","amountGwei":1000000000`
	)
	put("a", `"kind":"withdrawal"`, http.StatusBadRequest, "must be positive")
	b.validator.WithdrawalCredentials = validator.AddressCredentials([20]byte{0xee})
	put("a", exit, http.StatusConflict, "from the withdrawal address")
	b.validator.WithdrawalCredentials = validator.AddressCredentials(planner.Account)
	b.validator.ActivationEpoch = 1 << 40
	put("a", exit, http.StatusConflict, "recently")
	b.validator.ActivationEpoch = 0
	put("a", exit, http.StatusOK, `"planned"`)
	put("a", topUp, http.StatusConflict, "another stake change")
	put("b", topUp, http.StatusConflict, "unfinished")

	b.validator = nil
	put("a", exit, http.StatusOK, `"planned"`)
	put("b", exit, http.StatusConflict, stake.StatusQueued)
	planner.Network.ChainID++
	put("b", topUp, http.StatusConflict, "no finalized deposit")
	require.Contains(t, h.do(access.RoleViewer, http.MethodGet, "/v1/stake-changes", "").Body.String(), `"id":"a"`)
	require.Contains(t, h.get("/v1/stake-changes/a").Body.String(), `"kind":"exit"`)
}

func TestPendingStakeCountsTowardTheLimit(t *testing.T) {
	t.Parallel()
	b := &fakeBeacon{validator: activeValidator()}
	h, own, _ := withExits(t, b)
	planner := h.planStakes(own)
	planner.Withdrawal = planner.Account
	planner.RPC = []string{"http://127.0.0.1:1"} // A top-up asks it nothing.
	b.validator.WithdrawalCredentials = validator.CompoundingCredentials(planner.Account)
	b.validator.BalanceGwei = 48e9
	queued := beacon.Incoming{DepositsGwei: 1000e9, Sources: map[validator.PublicKey]uint64{{1}: 900e9}}
	var unreadable error
	h.change(func(c *api.Config) {
		c.Validators.Incoming = func(context.Context, validator.PublicKey) (beacon.Incoming, error) {
			return queued, unreadable
		}
	})
	topUp := func(eth int) string {
		return fmt.Sprintf(`{"pubkey":"%s","kind":"top-up","amountGwei":%d000000000}`, own, eth)
	}
	warnings := func(eth int) string {
		w := h.do(access.RoleAdmin, http.MethodPost, "/v1/stake-preview", topUp(eth))
		require.Equal(t, http.StatusOK, w.Code, w.Body)
		return strings.Join(read[wire.StakePreview](t, w).Warnings, "\n")
	}
	require.Empty(t, warnings(100))
	require.Regexp(t, "above 2048 ETH.* 1900 ETH", warnings(101))
	require.Equal(t, http.StatusOK, h.do(access.RoleAdmin, http.MethodPut, "/v1/stake-changes/x", topUp(60)).Code)
	require.Regexp(t, "above 2048 ETH.* 1960 ETH", warnings(41))
	unreadable = errors.New("timeout")
	require.Contains(t, warnings(1), "were not checked completely (timeout)")
}
