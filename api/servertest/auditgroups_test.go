package servertest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestListedKeysAppearInEventsAndFilters(t *testing.T) {
	t.Parallel()
	withFakeTime(t, requireListedKeys)
}

func requireListedKeys(h *harness) {
	t := h.T
	h.node.RaiseFeatureLevel()
	h.assignKeys("a", "u-1", 2)
	var keys []string
	var targets []*fsmpb.PauseTarget
	retire := &fsmpb.RetireKeys{Reason: fsm.RetiredSlashed, Detail: "seen"}
	for k := range h.node.View().Keys(nil) {
		keys = append(keys, httpserver.Hex(k.GetPubkey()))
		targets = append(targets, fsm.KeyTarget(k.GetPubkey()))
		retire.Pubkeys = append(retire.Pubkeys, k.GetPubkey())
	}
	h.node.Must(fsmpb.NewCommand(&fsmpb.PauseSigning{Targets: targets, Reason: "maintenance"}))
	h.node.Must(fsmpb.NewCommand(retire))
	admin := withBearer(h.tokens[access.RoleAdmin])
	eventsOf := func(query, action string, as requestOption) (found []wire.Event) {
		for _, e := range read[wire.EventList](t, h.get("/v1/activity"+query, as)).Events {
			require.NotContains(t, e.Detail, "ordinals")
			if e.Action == action {
				found = append(found, e)
			}
		}
		return found
	}

	pauses := eventsOf("", "signing.pause", admin)
	require.Len(t, pauses, 1)
	require.Equal(t, "Signing was paused for 2 keys", pauses[0].Summary)
	require.Equal(t, "maintenance", pauses[0].Note)
	owner := h.ofPool("default")
	require.Len(t, eventsOf("", "key.retire", owner), 2)
	require.Empty(t, eventsOf("", "key.retire", h.limitedToken(access.RoleViewer, []string{"other"}, nil)))
	for _, key := range keys {
		require.Contains(t, pauses[0].Object, key)
		require.Equal(t, "Signing was paused for key "+key, eventsOf("?key="+key, "signing.pause", admin)[0].Summary)
		require.Equal(t, key, eventsOf("?key="+key, "key.retire", owner)[0].Object)
		require.Contains(t, h.pageText("/ui/activity?q="+key[:12], admin), "was retired")
		require.Len(t, h.audit("?action=key.retire&object="+key).Records, 1)
		require.Equal(t, "2 keys: maintenance; ordinals 1-2", h.audit("?action=signing.&key=" + key).Records[0].Detail)
		require.Contains(t, h.get("/v1/attention", admin).Body.String(), "Key "+key+" is retired")
	}
}

func TestStatusNotesThatNoMemberWritesAnAuditFile(t *testing.T) {
	t.Parallel()
	for name, otherWrites := range map[string]bool{"none": false, "one": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withFakeTime(t, func(h *harness) {
				_, exchange := h.withReports(facts.Report{WithoutAuditFile: true},
					answersAs(map[string]facts.Report{"b:7500": {ID: "node-b", WithoutAuditFile: !otherWrites}}))
				exchange()
				notes := strings.Join(h.overview().Notes, "\n")
				require.Equal(h, !otherWrites, strings.Contains(notes, "No member writes an audit file"), notes)
				limited := h.get("/v1/overview", h.limitedToken(access.RoleViewer, []string{"other"}, nil))
				require.Equal(h, http.StatusOK, limited.Code)
				require.NotContains(h, limited.Body.String(), "audit file")
			})
		})
	}
}
