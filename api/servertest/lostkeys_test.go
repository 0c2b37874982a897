package servertest

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func atNewestLevel(t *testing.T) *harness {
	t.Helper()
	h := seeded(t)
	h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	return h
}

func (h *harness) exited(keys ...string) {
	for _, key := range keys {
		h.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{
			Pubkeys: [][]byte{common.FromHex(key)}, Reason: fsm.RetiredExited,
		}))
	}
}

// A caller that has gone can leave its poll behind, for example in a load balancer.
func TestWaitingPollDoesNotBringBackALargerRequest(t *testing.T) {
	t.Parallel()
	for _, uid := range []string{"uid-1", "uid-2"} {
		h := atNewestLevel(t)
		require.Equal(t, http.StatusAccepted, h.allocate("web-0", "uid-1", 40, "").Code)
		polled := make(chan int)
		go func() { polled <- h.allocate("web-0", "uid-1", 40, "?wait=60s").Code }()
		require.Eventually(t, func() bool { return h.heldRequestCount() == 1 }, time.Minute, time.Millisecond)
		require.Equal(t, 4, read[wire.PendingAllocation](t, h.allocate("web-0", uid, 4, "")).Keys)
		require.Equal(t, http.StatusAccepted, <-polled)
		require.EqualValues(t, 4, h.node.View().Request("default", "web-0").GetKeys())
	}
}

func TestCorrectionCountsDuringAPause(t *testing.T) {
	t.Parallel()
	for _, uid := range []string{"uid-1", "uid-2"} {
		h := atNewestLevel(t)
		_, recipient, err := wire.NewRecipient(wire.KEMX25519)
		require.NoError(t, err)
		ask := func(uid string, keys int64) wire.PendingAllocation {
			request := wire.AllocationRequest{Namespace: "default", Pod: "web-0", PodUID: uid, Keys: keys}
			request.Recipient = recipient
			return read[wire.PendingAllocation](t, h.post(request, ""))
		}
		ask("uid-1", 40)
		h.pause(`{"all":true}`)
		ask(uid, 4)
		require.EqualValues(t, 4, h.node.View().Request("default", "web-0").GetKeys())
		require.Equal(t, "paused", ask(uid, 40).Reason.Code)
		require.EqualValues(t, 4, h.node.View().Request("default", "web-0").GetKeys(), "a paused pod orders nothing")
	}
}

func TestLostKeysAreListedAndCleared(t *testing.T) {
	t.Parallel()
	h := atNewestLevel(t)
	keys := h.assignKeys("web-0", "uid-1", 2).Keys
	h.exited(keys[0])
	got := read[wire.Allocation](t, h.allocate("web-0", "uid-1", 2, ""))
	require.Equal(t, keys[1:], got.Keys)
	require.Equal(t, 1, got.LostKeys)
	first := read[wire.LostKeysList](t, h.get("/v1/lost-keys")).Pods[0]
	require.Equal(t, keys[:1], first.Keys)
	ofOthers := h.do("", http.MethodGet, "/v1/lost-keys", "", h.viewerOf("other"))
	require.Empty(t, read[wire.LostKeysList](t, ofOthers).Pods)
	const page = "/ui/pod?open=default/web-0"
	require.Contains(t, h.pageWords(page), "It has lost 1 key of pool default")
	require.NotContains(t, h.do("", http.MethodGet, page, "", h.viewerOf("other")).Body.String(), "has lost")

	h.exited(keys[1])
	requireProblem(t, h.allocate("web-0", "uid-2", 2, "?wait=30s"), http.StatusConflict, problem.NoKeysLeft, "")
	path := func(l wire.LostKeys) string {
		return fmt.Sprint("/v1/lost-keys/default/default/web-0?fence=", l.Fence)
	}
	requireProblem(t, h.do(access.RoleOperator, http.MethodDelete, path(first), ""),
		http.StatusConflict, problem.StaleFence, "")
	second := read[wire.LostKeysList](t, h.get("/v1/lost-keys")).Pods[0]
	require.Equal(t, http.StatusNoContent, h.do(access.RoleOperator, http.MethodDelete, path(second), "").Code)
	require.Len(t, h.assignKeys("web-0", "uid-2", 2).Keys, 2)
}

func TestRequestWaitsForTheConfirmationOfImportedKeys(t *testing.T) {
	t.Parallel()
	h := atNewestLevel(t)
	h.node.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{
		{Pubkey: pubkeys(100, 1)[0], Sealed: []byte{0, 0, 0, 1, 1}},
	}}))
	const advice = "once it has, run keysteward keys confirm-stopped"
	reason := read[wire.PendingAllocation](t, h.allocate("web-0", "uid-1", 1, "")).Reason
	require.Equal(t, "quarantine", reason.Code)
	require.Contains(t, reason.Detail, advice)
	require.Contains(t, read[wire.PendingAllocation](t, h.allocate("web-0", "uid-1", 3, "")).Reason.Detail, advice)
	require.Equal(t, 2, h.node.View().Shortfall())
}
