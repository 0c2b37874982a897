package servertest

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

// restored restores the node's own state as from a backup, and begins a session.
func (n *fakeNode) restored(removedKEKs ...string) {
	var b bytes.Buffer
	view := n.View()
	if _, err := view.WriteTo(&b); err != nil {
		panic(err)
	}
	sum := sha256.Sum256(b.Bytes())
	n.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.HoldLevel}))
	n.Must(fsmpb.NewCommand(&fsmpb.StageRestore{RestoreId: "r", Data: b.Bytes()}))
	n.Must(&fsmpb.Command{
		Caller: &fsmpb.Caller{Name: "the-admin", Role: "admin"}, WallMs: time.Now().UnixMilli(),
		Body: fsmpb.BodyOf(&fsmpb.FinishRestore{
			RestoreId:   "r",
			Sha256:      sum[:],
			Index:       view.Meta().GetAppliedIndex(),
			ClusterId:   "cluster-1",
			Force:       true,
			MadeWallMs:  1000,
			RemovedKeks: removedKEKs,
		}),
	})
	n.Must(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "node-a"}))
}

func TestUnconfirmedRestoreBlocksChanges(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	none := read[wire.Restore](t, h.get("/v1/restore"))
	require.Equal(t, wire.Restore{Missing: []wire.RestoreMissing{}}, none)
	require.Zero(t, read[wire.Cluster](t, h.get("/v1/cluster")).Restore)
	token, created := newToken(t, nil)
	id := read[wire.Token](t, h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens", created)).ID
	ask := func() *responseRecorder { return h.do("", http.MethodGet, "/v1/cluster", "", withBearer(token)) }
	require.Equal(t, http.StatusOK, ask().Code)

	h.node.restored()
	w := h.do(access.RoleOperator, http.MethodPost, "/v1/allocations", body(nil))
	requireProblem(t, w, http.StatusServiceUnavailable, problem.RestoreUnconfirmed, "")
	require.Equal(t, "30", w.Header().Get("Retry-After"))
	requireProblem(t, ask(), http.StatusUnauthorized, problem.Unauthenticated, "")
	require.Contains(t, ask().Body.String(), "tokens confirm")
	require.True(t, read[wire.TokenList](t, h.do(access.RoleAdmin, http.MethodGet, "/v1/tokens", "")).
		Tokens[0].Suspended)

	now := read[wire.Restore](t, h.get("/v1/restore"))
	require.True(t, now.Open)
	require.Equal(t, int64(1), now.Number)
	require.Equal(t, "the-admin", now.By)
	require.Equal(t, time.UnixMilli(1000).UTC(), now.BackupMade.UTC())
	require.Equal(t, []wire.RestoreMissing{{
		Code:   fsm.MissingSeedSearch,
		Detail: "the chain is being searched for deposits of the seed's keys: the next index is 0",
	}}, now.Missing)
	require.Equal(t, 1, now.SuspendedTokens)
	require.Equal(t, now, read[wire.Cluster](t, h.get("/v1/cluster")).Restore)
	require.Contains(t, h.get("/metrics").Body.String(), "keysteward_restore_open 1")
	require.Contains(t, h.get("/metrics").Body.String(), `keysteward_restore_missing{code="seed-search"} 1`)

	const confirm = "/v1/restore/confirm"
	requireProblem(t, h.do(access.RoleOperator, http.MethodPost, confirm, `{"number":1,"validatorsStopped":true}`),
		http.StatusForbidden, problem.Forbidden, "")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, confirm, `{"number":1,"validatorsStopped":false}`),
		http.StatusBadRequest, problem.InvalidField, "validatorsStopped")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, confirm, `{"number":0,"validatorsStopped":true}`),
		http.StatusBadRequest, problem.InvalidField, "number")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, confirm, `{"number":2,"validatorsStopped":true}`),
		http.StatusNotFound, problem.NotFound, "")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, confirm, `{"number":1,"validatorsStopped":true}`),
		http.StatusConflict, problem.RestoreIncomplete, "")
	const word = `{"number":1,"validatorsStopped":true,"noDeposits":true}`
	require.Equal(t, http.StatusNoContent, h.do(access.RoleAdmin, http.MethodPost, confirm, word).Code)
	require.Equal(t, http.StatusNoContent, h.do(access.RoleAdmin, http.MethodPost, confirm, word).Code, "a repeat")
	now = read[wire.Restore](t, h.get("/v1/restore"))
	require.False(t, now.Open)
	require.Equal(t, "the-admin", now.ConfirmedBy)
	require.Contains(t, h.get("/metrics").Body.String(), "keysteward_restore_open 0")
	require.Equal(t, http.StatusAccepted, h.do(access.RoleOperator, http.MethodPost, "/v1/allocations", body(nil)).Code)

	require.Equal(t, http.StatusUnauthorized, ask().Code, "the confirmation of the restore does not reactivate tokens")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens/x/confirm", ""),
		http.StatusBadRequest, problem.InvalidField, "id")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens/0000000000000000/confirm", ""),
		http.StatusNotFound, problem.NotFound, "")
	back := h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens/"+id+"/confirm", "")
	require.Equal(t, http.StatusOK, back.Code)
	require.False(t, read[wire.Token](t, back).Suspended)
	require.Equal(t, http.StatusOK, ask().Code)
}

func TestKeysAfterARestore(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.do(access.RoleOperator, http.MethodPost, "/v1/allocations", body(nil))
	h.node.generate()
	h.node.pay()
	h.node.restored()
	held := read[wire.KeyPage](t, h.get("/v1/keys")).Keys
	require.NotEmpty(t, held)
	for _, k := range held {
		require.Equal(t, wire.KeyStateResting, k.State)
	}
	a := read[wire.Assignments](t, h.get("/v1/allocations")).Assignments[0]
	require.Equal(t, podproof.CodeRestored, a.Rest.Code)
	require.Equal(t, fsm.CodeRestored, a.Rest.Code)
	require.Contains(t, a.RestsUntil, "after the restore is confirmed")
	require.Contains(t, a.RestsUntil, "restart the pod")
	page := h.get("/assignments", header("Accept", browser)).Body.String()
	require.Contains(t, page, "stop only the validators whose keystores are not listed for them below")
	for _, text := range append(a.Rest.EndedBy, page) {
		require.NotContains(t, text, "confirm-stopped", "the pod probably still signs")
	}
}

func TestRestoreStatusNamesWhatTheBeaconNodeLacks(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) {
		c.Operation.CheckRestored = func(*fsm.View, time.Time) (bool, error) { return false, errors.New("no liveness") }
	})
	require.Empty(t, read[wire.Restore](t, h.get("/v1/restore")).Missing)
	h.node.restored()
	require.Contains(t, read[wire.Restore](t, h.get("/v1/restore")).Missing,
		wire.RestoreMissing{Code: "liveness", Detail: "no liveness"})

	confirm := func(withoutChainCheck bool) *httptest.ResponseRecorder {
		body := fmt.Sprintf(`{"number":1,"validatorsStopped":true,"noDeposits":true,"withoutChainCheck":%t}`,
			withoutChainCheck)
		return h.do(access.RoleAdmin, http.MethodPost, "/v1/restore/confirm", body)
	}
	require.Contains(t, confirm(false).Body.String(), "no liveness")
	require.Equal(t, http.StatusNoContent, confirm(true).Code)
}
