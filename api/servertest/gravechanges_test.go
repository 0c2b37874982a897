package servertest

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
)

// eventsOf returns the events with one of these actions that the caller sees, oldest first. The
// stream and the list must agree on them.
func (h *harness) eventsOf(as requestOption, actions ...string) []wire.Event {
	h.Helper()
	isOther := func(e wire.Event) bool { return !slices.Contains(actions, e.Action) }
	listed := slices.DeleteFunc(read[wire.EventList](h.T, h.get("/v1/activity", as)).Events, isOther)
	require.ElementsMatch(h, listed, slices.DeleteFunc(h.history(as), isOther))
	return listed
}

func TestOwnerSeesHerKeysLeave(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	owners := make(map[string]requestOption)
	for _, pool := range []string{"first", "second", "third", "bystander"} {
		h.admin(http.MethodPut, "/v1/pools/"+pool, external+`,"feeRecipient":"`+poolOwner+`"}`, http.StatusOK)
		owners[pool] = h.ofPool(pool)
	}
	h.admin(http.MethodPut, "/v1/pools/second", external+"}", http.StatusOK)
	request := wire.AllocationRequest{Namespace: "default", Pod: "p", PodUID: "u", Keys: 1, RemoteSigner: true}
	h.post(request, "")
	h.node.finish()
	keys := [][]byte{unhex(t, read[wire.Allocation](t, h.post(request, "")).Keys[0])}
	requireTold := func(pool string, want ...string) {
		t.Helper()
		var got []string
		for _, e := range h.eventsOf(owners[pool], "key.move", "key.export") {
			require.Empty(t, e.By)
			if e.Note != "" {
				got = append(got, e.Title+": "+e.Note)
			}
			text, err := json.Marshal(e)
			require.NoError(t, err)
			require.NotRegexp(t, "(?i)first|second|third|default|0000a1", strings.ReplaceAll(string(text), pool, ""))
		}
		require.Equal(t, want, got)
	}
	const moved = "Key moved to another pool: "

	h.node.Must(fsmpb.NewCommand(&fsmpb.MoveKeys{Pool: "first", Pubkeys: keys}))
	h.node.Must(fsmpb.NewCommand(&fsmpb.MoveKeys{Pool: "second", Pubkeys: keys}))
	requireTold("first", moved+"It left pool first.")

	h.node.Must(fsmpb.NewCommand(&fsmpb.ExportKeys{Pubkeys: keys, ExportId: "e", Force: true}))
	requireTold("second", moved+"It entered pool second.", "Key exported: It left pool second.")
	require.Len(t, h.eventsOf(owners["second"], "key.retire"), 1)
	require.Empty(t, h.eventsOf(owners["first"], "key.retire"))

	// Moving the exported key away hides nothing.
	h.node.Must(fsmpb.NewCommand(&fsmpb.MoveKeys{Pool: "third", Pubkeys: keys}))
	requireTold("first", moved+"It left pool first.")
	requireTold("second", "Key exported: It left pool second.", moved+"It left pool second.")
	requireTold("third", moved+"It entered pool third.")
	require.Empty(t, h.eventsOf(owners["bystander"], "key.move", "key.export"))
	require.Empty(t, h.eventsOf(h.limitedToken(access.RoleAdmin, []string{"default"}, nil), "key.move", "key.export"))
}

func TestOwnerSeesHerFormerFeeRecipient(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
	h.admin(http.MethodPut, "/v1/pools/a", external+`,"feeRecipient":"`+poolOwner+`"}`, http.StatusOK)
	h.admin(http.MethodPut, "/v1/pools/a", external+`,"feeRecipient":"0x`+strings.Repeat("1", 40)+`"}`, http.StatusOK)
	applied := h.eventsOf(h.ofPool("a"), "pool.put")
	require.NotContains(t, applied[0].Note, " was ")
	require.Contains(t, applied[1].Note, "The fee recipient was not set.")
	require.Contains(t, applied[2].Note, "The fee recipient was "+poolOwner+".")
	h.requireAttention("")
}

func TestEventsTellCredentialsWithOneNameApart(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	apply := func(pool, token string) {
		w := h.do("", http.MethodPut, "/v1/pools/"+pool, external+"}", withBearer(token))
		require.Equal(t, http.StatusOK, w.Code, w.Body)
	}
	authors := func() (list []string) {
		for _, e := range read[wire.EventList](t, h.get("/v1/activity")).Events {
			if e.Action == "pool.put" {
				list = append(list, e.By)
			}
		}
		return list
	}
	kim := h.state("kim", access.RoleAdmin, time.Time{})
	apply("a", kim)
	require.Equal(t, []string{"kim"}, authors())

	twin := h.state("kim", access.RoleAdmin, time.Time{})
	require.Equal(t, []string{"kim (token " + idOfToken(kim) + ")"}, authors())
	apply("b", twin)
	h.revoke(twin)
	require.Equal(t, []string{"kim (token " + idOfToken(kim) + ")", "kim (token " + idOfToken(twin) + ")"}, authors())

	likeTheFile := h.state("the-admin", access.RoleAdmin, time.Time{})
	apply("c", h.tokens[access.RoleAdmin])
	apply("d", likeTheFile)
	require.Regexp(t, `^the-admin \(token-file \w+\)$`, authors()[2])
	require.Equal(t, "the-admin (token "+idOfToken(likeTheFile)+")", authors()[3])
}

func TestGraveChangesAreExportedOnceTheNodeHasCaughtUp(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	metrics := func() string { return h.get("/metrics").Body.String() }
	require.Contains(t, metrics(), `keysteward_grave_changes_total{kind="admin-token"} 0`)
	h.state("kim", access.RoleAdmin, time.Time{})
	require.Contains(t, metrics(), `keysteward_grave_changes_total{kind="admin-token"} 1`)
	h.node.checks = append(h.node.checks, node.Check{Name: "caught-up"})
	require.NotContains(t, metrics(), "keysteward_grave_changes_total")
}
