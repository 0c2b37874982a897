package page

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/events"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

type activityList struct {
	Events []wire.Event
	Next   uint64
	// Records is the URL of the full audit records, starting at the oldest listed event. It is set for admins only.
	Records string
	// Key is set if the events are the history of this key. Notes then says what that history cannot show.
	Key   string
	Notes []string

	visit *visit
}

func (l activityList) NodeName(id string) string { return l.visit.NodeName(id) }

func (v *visit) activity() (any, error) {
	before, err := v.position()
	if err != nil {
		return nil, err
	}
	search := strings.TrimSpace(v.Param("q"))
	if k, err := events.FindKey(v.state, "q", search); err == nil && v.call.Caller.ReadsAudit() {
		return v.keyHistory(k), nil
	}
	list := activityList{visit: v}
	list.Events, list.Next = events.List(v.state, v.call.Caller, events.Filter{
		Before: before, Area: wire.Area(v.Param("area")), Search: search, Limit: pageRows,
	})
	if n := len(list.Events); n > 0 && v.call.Caller.ReadsAudit() {
		list.Records = fmt.Sprintf("/v1/audit?from=%d&limit=10000", list.Events[n-1].Seq)
	}
	return list, nil
}

// Areas returns the areas by which events can be filtered.
func (v *visit) Areas() []string {
	all := []string{"keys", "deposits", "clouds", "cluster"}
	return slices.DeleteFunc(all, func(area string) bool { return !v.Uses(wire.Area(area)) })
}

// keyHistory ignores the selected area, so that no filter hides a pod or a gap.
func (v *visit) keyHistory(k *fsmpb.Key) activityList {
	history := events.OfKey(v.state, k)
	slices.Reverse(history.Events)
	pubkey := httpserver.Hex(k.GetPubkey())
	return activityList{Events: history.Events, Key: pubkey, Notes: history.Notes, Records: "/v1/audit?limit=10000&key=" + pubkey, visit: v}
}
