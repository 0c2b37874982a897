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
	authors := func(as requestOption) (list []string) {
		for _, e := range h.eventsOf(as, "pool.put") {
			require.Equal(t, "the-admin", e.By)
			list = append(list, e.Credential)
		}
		return list
	}
	first := h.state("the-admin", access.RoleAdmin, time.Time{})
	twin := h.state("the-admin", access.RoleAdmin, time.Time{})
	inFile := h.tokens[access.RoleAdmin]
	apply("a", first)
	apply("b", twin)
	apply("c", inFile)
	h.revoke(twin)

	want := []string{"token " + idOfToken(first), "token " + idOfToken(twin), "token-file " + idOfToken(inFile)}
	require.Equal(t, want, authors(withBearer(inFile)))
	require.Contains(t, h.pageText("/ui/activity", withBearer(inFile)), "the-admin ("+want[1]+")")
	require.Contains(t, h.get("/v1/events?after=0&follow=false", withBearer(inFile)).Body.String(), want[2])

	viewer := withBearer(h.tokens[access.RoleViewer])
	require.Equal(t, []string{want[0], want[1], "token-file"}, authors(viewer))
	streamed := h.get("/v1/events?after=0&follow=false", viewer).Body.String()
	require.Contains(t, streamed, want[1])
	require.NotContains(t, streamed, idOfToken(inFile))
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
