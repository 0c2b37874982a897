package servertest

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/izar"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// scheduleIzar makes payments wait. It returns the hold's clock.
func (h *harness) scheduleIzar() (now *time.Time) {
	now = new(time.Unix(1_800_000_000, 0))
	hold := izar.NewHold(func() bool { return true }, func() time.Time { return *now })
	h.change(func(c *api.Config) { c.Validators.Izar = hold })
	return now
}

func (h *harness) requireWaitsForIzar(pod string, keys int64) {
	h.Helper()
	w := h.allocate(pod, "uid-1", keys, "?wait=30s")
	require.Equal(h, http.StatusAccepted, w.Code, w.Body)
	reason := read[wire.PendingAllocation](h.T, w).Reason
	require.Equal(h, "before-izar", reason.Code)
	require.Contains(h, reason.Detail, "--deposits-before-izar")
	require.Nil(h, h.node.View().Request("default", pod))
}

func (h *harness) releaseKeysOf(pod string) {
	h.Helper()
	require.Equal(h, http.StatusNoContent, h.release("default", pod, h.fence(pod), "").Code)
}

func TestPodThatWaitsForIzarTakesNoKeysOfARestartingPod(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.RaiseFeatureLevel()
	own := h.assignKeys("running", "uid-1", 2).Keys
	now := h.scheduleIzar()
	h.requireWaitsForIzar("large", 20)
	h.requireWaitsForIzar("small", 1)
	applied := h.node.View().Meta().GetAppliedIndex()
	h.requireWaitsForIzar("large", 20)
	require.Equal(t, applied, h.node.View().Meta().GetAppliedIndex(), "repeating it writes nothing")

	*now = now.Add(9 * time.Minute)
	h.requireWaitsForIzar("small", 1)
	h.releaseKeysOf("running")
	h.requireWaitsForIzar("large", 20)
	h.requireWaitsForIzar("small", 1)
	w := h.allocate("running", "uid-2", 2, "")
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	require.ElementsMatch(t, own, read[wire.Allocation](t, w).Keys)

	h.releaseKeysOf("running")
	require.Equal(t, http.StatusOK, h.allocate("large", "uid-1", 1, "").Code, "a corrected request")
	*now = now.Add(5 * time.Minute)
	require.Equal(t, http.StatusOK, h.allocate("small", "uid-1", 1, "").Code, "a key that no pod took back")
}

func TestPodThatWaitsForIzarGetsNewKeysAtOnce(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.RaiseFeatureLevel()
	h.scheduleIzar()
	h.requireWaitsForIzar("a", 1)
	h.node.Must(fsmpb.NewCommand(&fsmpb.SetSpareKeys{Keys: 1}))
	h.node.Must(fsmpb.NewCommand(&fsmpb.GenerateKeys{Pubkeys: pubkeys(0, 1)}))
	h.node.finish()
	require.Equal(t, http.StatusOK, h.allocate("a", "uid-1", 1, "").Code)
}

func TestPodWithLostKeysRestartsBeforeIzar(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.RaiseFeatureLevel()
	keys := h.assignKeys("a", "uid-1", 3).Keys
	h.scheduleIzar()
	require.Equal(t, http.StatusOK,
		h.do(access.RoleAdmin, http.MethodPost, "/v1/keys/"+keys[0]+"/retire", `{"reason":"sold","force":true}`).Code)
	for _, uid := range []string{"uid-2", "uid-3"} {
		h.releaseKeysOf("a")
		w := h.allocate("a", uid, 3, "")
		require.Equal(t, http.StatusOK, w.Code, w.Body)
		require.ElementsMatch(t, keys[1:], read[wire.Allocation](t, w).Keys)
	}
}

func TestPodWithSignedDepositsDoesNotWaitForIzar(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.allocate("a", "uid-1", 1, "")
	h.node.generate()
	h.node.sign()
	h.scheduleIzar()
	h.node.Must(fsmpb.NewCommand(&fsmpb.SetDepositStatus{Code: "before-izar", Detail: "another pod"}))
	require.Equal(t, "depositing", read[wire.PendingAllocation](t, h.allocate("a", "uid-2", 1, "")).Reason.Code)
}

func TestTopUpIsRefusedBeforeIzarAndBlocksNoExit(t *testing.T) {
	t.Parallel()
	b := &fakeBeacon{validator: activeValidator()}
	h, own, _ := withExits(t, b)
	h.node.RaiseFeatureLevel()
	planner := h.planStakes(own)
	planner.Withdrawal = planner.Account
	b.validator.WithdrawalCredentials = validator.CompoundingCredentials(planner.Account)
	h.scheduleIzar()
	change := func(op wire.StakeOperation) *responseRecorder {
		op.Pubkey = own.String()
		body, err := json.Marshal(op)
		require.NoError(t, err)
		return h.do(access.RoleAdmin, http.MethodPut, "/v1/stake-changes/"+string(op.Kind), string(body))
	}
	w := change(wire.StakeOperation{Kind: wire.StakeOperationKindTopUp, AmountGwei: 8e9})
	require.Contains(t, requireProblem(t, w, http.StatusConflict, problem.WrongState, "").Detail,
		"--deposits-before-izar")
	w = change(wire.StakeOperation{Kind: wire.StakeOperationKindExit})
	require.Equal(t, http.StatusOK, w.Code, w.Body)
}
