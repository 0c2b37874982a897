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

// requireKeys asks for keys, and requires that the pod gets all but the unbought ones.
func (h *harness) requireKeys(pod, uid string, asked int64, unbought int) []string {
	h.Helper()
	w := h.allocate(pod, uid, asked, "")
	require.Equal(h, http.StatusOK, w.Code, w.Body)
	a := read[wire.Allocation](h.T, w)
	require.Equal(h, unbought, a.UnboughtKeys)
	require.Len(h, a.Keys, int(asked)-a.LostKeys, "every client checks this")
	require.Zero(h, h.node.View().Shortfall())
	return a.Keys
}

func (h *harness) retireForcibly(key string) {
	h.Helper()
	w := h.do(access.RoleAdmin, http.MethodPost, "/v1/keys/"+key+"/retire", `{"reason":"sold","force":true}`)
	require.Equal(h, http.StatusOK, w.Code, w.Body)
}

// beforeIzar returns a cluster whose pod "running" has four keys, and the hold's clock.
func beforeIzar(t *testing.T) (h *harness, keys []string, now *time.Time) {
	t.Helper()
	h = seeded(t)
	h.node.RaiseFeatureLevel()
	keys = h.assignKeys("running", "uid-1", 4).Keys
	return h, keys, h.scheduleIzar()
}

func TestPodThatWaitsForIzarTakesNoKeysOfARestartingPod(t *testing.T) {
	t.Parallel()
	h, own, now := beforeIzar(t)
	ask := func() {
		h.requireWaitsForIzar("large", 20)
		h.requireWaitsForIzar("small", 1)
	}
	applied := h.node.View().Meta().GetAppliedIndex()
	ask()
	*now = now.Add(9 * time.Minute)
	ask()
	require.Equal(t, applied, h.node.View().Meta().GetAppliedIndex(), "waiting writes nothing")

	h.releaseKeysOf("running")
	ask()
	*now = now.Add(4 * time.Minute)
	ask()
	require.ElementsMatch(t, own, h.requireKeys("running", "uid-2", 4, 0))
	ask()

	h.releaseKeysOf("running")
	ask()
	*now = now.Add(5 * time.Minute)
	require.ElementsMatch(t, own, h.requireKeys("large", "uid-1", 20, 16), "keys that no pod took back")
}

func TestNoValidatorIsIdleBeforeIzar(t *testing.T) {
	t.Parallel()
	for name, play := range map[string]func(h *harness, keys []string, now *time.Time){
		"a pod asks for more": func(h *harness, keys []string, _ *time.Time) {
			require.ElementsMatch(h, keys, h.requireKeys("running", "uid-1", 5, 1))
			h.releaseKeysOf("running")
			require.ElementsMatch(h, keys, h.requireKeys("running", "uid-2", 5, 1))
		},
		"a pod asks for more before its predecessor is released": func(h *harness, keys []string, _ *time.Time) {
			for range 2 {
				require.Equal(h, http.StatusAccepted, h.allocate("running", "uid-2", 5, "").Code)
				require.Len(h, h.node.View().Request("default", "running").GetReserved(), 4)
			}
			h.releaseKeysOf("running")
			require.ElementsMatch(h, keys, h.requireKeys("running", "uid-2", 5, 1))
		},
		"a new pod takes a key of one that restarts": func(h *harness, keys []string, _ *time.Time) {
			h.releaseKeysOf("running")
			taken := h.requireKeys("new", "uid-1", 1, 0)
			require.ElementsMatch(h, keys, append(taken, h.requireKeys("running", "uid-2", 4, 1)...))
		},
		"a pod asks for an imported key that is in quarantine": func(h *harness, _ []string, _ *time.Time) {
			imported := pubkeys(9, 1)[0]
			h.node.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
				Keys: []*fsmpb.ImportedKey{{Pubkey: imported, Sealed: []byte{0, 0, 0, 1, 1}}},
			}))
			h.node.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
				Pubkey: imported, Fence: h.node.View().Key(imported).GetFence(),
				Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR}, CheckChain: true,
			}))
			require.Equal(h, http.StatusAccepted, h.allocate("running", "uid-1", 5, "").Code)
			require.NotNil(h, h.node.View().Request("default", "running"), "no later restart is needed to run it")
		},
		"a command line of 0.11.0 takes no keys that it would reject": func(h *harness, keys []string, _ *time.Time) {
			h.releaseKeysOf("running")
			w := h.post(remoteRequest("running", "uid-2", 5), "", header("User-Agent", "keysteward/0.11.0"))
			require.Equal(h, http.StatusAccepted, w.Code, w.Body)
			require.Contains(h, read[wire.PendingAllocation](h.T, w).Reason.Detail, "upgrade it, or set --keys 4")
			require.ElementsMatch(h, keys, h.requireKeys("other", "uid-1", 4, 0))
		},
		"a successor asks before the release": func(h *harness, keys []string, now *time.Time) {
			h.requireWaitsForIzar("renamed", 4)
			*now = now.Add(time.Minute)
			h.releaseKeysOf("running")
			require.ElementsMatch(h, keys, h.requireKeys("renamed", "uid-1", 4, 0))
		},
		"a successor lacks a retired key": func(h *harness, keys []string, now *time.Time) {
			h.retireForcibly(keys[0])
			h.releaseKeysOf("running")
			h.requireWaitsForIzar("renamed", 4)
			*now = now.Add(5 * time.Minute)
			require.ElementsMatch(h, keys[1:], h.requireKeys("renamed", "uid-1", 4, 1))
		},
		"a pod with a lost key asks for more": func(h *harness, keys []string, _ *time.Time) {
			h.retireForcibly(keys[0])
			h.releaseKeysOf("running")
			require.ElementsMatch(h, keys[1:], h.requireKeys("running", "uid-2", 6, 2))
			lost := h.node.View().LostKeysOf(&fsmpb.Pod{Namespace: "default", Name: "running"}, 0)
			require.EqualValues(h, 1, lost.GetCount(), "the lost key is not bought later either")
		},
		"a pod with a lost key finds another one taken": func(h *harness, keys []string, _ *time.Time) {
			h.retireForcibly(keys[0])
			h.releaseKeysOf("running")
			taken := h.requireKeys("new", "uid-1", 1, 0)
			require.ElementsMatch(h, keys[1:], append(taken, h.requireKeys("running", "uid-2", 4, 2)...))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(beforeIzar(t))
		})
	}
}

func TestPodThatNeedsAllKeysTakesNoneOfARestartingPod(t *testing.T) {
	t.Parallel()
	h, _, now := beforeIzar(t)
	ask := func() {
		w := h.post(remoteRequest("old", "uid-1", 4), "", header("User-Agent", "keysteward/0.11.0"))
		require.Equal(t, http.StatusAccepted, w.Code, w.Body)
	}
	h.releaseKeysOf("running")
	own := h.requireKeys("running", "uid-2", 3, 0)
	for range 3 {
		ask()
		*now = now.Add(5 * time.Minute)
	}
	ask()
	h.releaseKeysOf("running")
	ask()
	require.ElementsMatch(t, own, h.requireKeys("running", "uid-3", 3, 0))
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
	h.retireForcibly(keys[0])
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
