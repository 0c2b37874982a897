package servertest

import (
	"encoding/json"
	"net/http"
	"strings"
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

// scheduleIzar makes payments wait, and reports that as the deposit controller does.
func (h *harness) scheduleIzar() {
	h.change(func(c *api.Config) { c.Validators.Izar = func() bool { return true } })
	h.node.Must(fsmpb.NewCommand(&fsmpb.SetDepositStatus{Code: "before-izar", Detail: izar.Explain(h.node.View())}))
}

// passMinutes advances the cluster time.
func (h *harness) passMinutes(n int) {
	for range n {
		h.node.Must(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 60_000}))
	}
}

// requireWaits asks for keys, and returns why the pod waits.
func (h *harness) requireWaits(pod string, keys int64) wire.Reason {
	h.Helper()
	w := h.allocate(pod, "uid-1", keys, "")
	require.Equal(h, http.StatusAccepted, w.Code, w.Body)
	return read[wire.PendingAllocation](h.T, w).Reason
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
	return a.Keys
}

func (h *harness) retireForcibly(key string) {
	h.Helper()
	w := h.do(access.RoleAdmin, http.MethodPost, "/v1/keys/"+key+"/retire", `{"reason":"sold","force":true}`)
	require.Equal(h, http.StatusOK, w.Code, w.Body)
}

// beforeIzar returns a cluster whose pod "running" has four keys.
func beforeIzar(t *testing.T) (h *harness, keys []string) {
	t.Helper()
	h = seeded(t)
	h.node.RaiseFeatureLevel()
	keys = h.assignKeys("running", "uid-1", 4).Keys
	h.scheduleIzar()
	return h, keys
}

func TestPodThatWaitsForIzarTakesNoKeysOfARestartingPod(t *testing.T) {
	t.Parallel()
	h, own := beforeIzar(t)
	reason := h.requireWaits("large", 20)
	require.Equal(t, "before-izar", reason.Code)
	require.Contains(t, reason.Detail, "--deposits-before-izar")
	h.requireWaits("small", 1)
	h.passMinutes(9)

	h.releaseKeysOf("running")
	h.passMinutes(14)
	h.requireWaits("large", 20)
	require.Contains(t, h.requireWaits("small", 1).Detail, "1 free key kept for 15 minutes after a release")
	require.ElementsMatch(t, own, h.requireKeys("running", "uid-2", 4, 0))

	h.releaseKeysOf("running")
	h.passMinutes(15)
	left := append(h.requireKeys("small", "uid-1", 1, 0), h.requireKeys("large", "uid-1", 20, 17)...)
	require.ElementsMatch(t, own, left, "keys that no pod took back")
}

func TestNoValidatorIsIdleBeforeIzar(t *testing.T) {
	t.Parallel()
	for name, play := range map[string]func(h *harness, keys []string){
		"a pod asks for more": func(h *harness, keys []string) {
			require.ElementsMatch(h, keys, h.requireKeys("running", "uid-1", 5, 1))
			h.releaseKeysOf("running")
			require.ElementsMatch(h, keys, h.requireKeys("running", "uid-2", 5, 1))
		},
		"a pod asks for more before its predecessor is released": func(h *harness, keys []string) {
			for range 2 {
				require.Equal(h, http.StatusAccepted, h.allocate("running", "uid-2", 5, "").Code)
				require.Len(h, h.node.View().Request("default", "running").GetReserved(), 4)
			}
			h.releaseKeysOf("running")
			require.ElementsMatch(h, keys, h.requireKeys("running", "uid-2", 5, 1))
		},
		"a new pod takes a key of one that restarts": func(h *harness, keys []string) {
			h.releaseKeysOf("running")
			taken := h.requireKeys("new", "uid-1", 1, 0)
			require.ElementsMatch(h, keys, append(taken, h.requireKeys("running", "uid-2", 4, 1)...))
		},
		"a successor lacks a retired key": func(h *harness, keys []string) {
			h.retireForcibly(keys[0])
			h.releaseKeysOf("running")
			require.ElementsMatch(h, keys[1:], h.requireKeys("renamed", "uid-1", 4, 0))
		},
		"a pod with a lost key finds another one taken": func(h *harness, keys []string) {
			h.retireForcibly(keys[0])
			h.releaseKeysOf("running")
			taken := h.requireKeys("new", "uid-1", 1, 0)
			require.ElementsMatch(h, keys[1:], append(taken, h.requireKeys("running", "uid-2", 4, 1)...))

			h.change(func(c *api.Config) { c.Validators.Izar = nil })
			require.Equal(h, http.StatusAccepted, h.allocate("running", "uid-2", 4, "").Code)
			require.Equal(h, 1, h.node.View().Shortfall(), "the lost key is not bought later either")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(beforeIzar(t))
		})
	}
}

func TestFreeKeyReplacesALostOneOnlyWhereTheClusterCannotPay(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*api.Config)
		keys   int
	}{
		"it pays":            {func(*api.Config) {}, 1},
		"deposits are off":   {func(c *api.Config) { c.Validators.PoolOnly = true }, 2},
		"no funding account": {func(c *api.Config) { c.Validators.Unfunded = true }, 2},
		"before Izar":        {func(c *api.Config) { c.Validators.Izar = func() bool { return true } }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := seeded(t)
			h.node.RaiseFeatureLevel()
			keys := h.assignKeys("a", "uid-1", 2).Keys
			h.assignKeys("gone", "uid-1", 1)
			h.releaseKeysOf("gone")
			h.retireForcibly(keys[0])
			h.change(c.change)
			require.Len(t, h.requireKeys("a", "uid-1", 2, 0), 1)
			h.passMinutes(15)
			require.Len(t, h.requireKeys("a", "uid-1", 2, 0), c.keys)
		})
	}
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

func TestPodThatWaitsForIzarIsToldOfImportsThatItCouldHave(t *testing.T) {
	t.Parallel()
	h, _ := beforeIzar(t)
	pubkey := testPublicKey(1000)
	h.propose(fsmpb.NewCommand(&fsmpb.ImportKeys{
		Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey[:], Sealed: []byte("secret")}},
	}))
	reason := h.requireWaits("large", 5)
	require.Equal(t, "before-izar", reason.Code)
	require.Contains(t, reason.Detail, "confirm-stopped")
}

func TestPublicClusterWithoutABeaconNodeHearsOfIzar(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.assignKeys("running", "uid-1", 1)
		notes := func() string { return strings.Join(h.overview().Notes, "\n") }
		require.NotContains(h, notes(), "Izar")
		h.change(func(c *api.Config) { c.Overview.Gloas = time.Now().Add(100 * oneDay) })
		require.Contains(h, notes(), "Give the servers --beacon-api, and run keysteward pq list")
	})
}
