package page

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/events"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

type activityList struct {
	// Events are shown one by one, unless the list has folded rows.
	Events []wire.Event
	folded []events.Row
	Next   uint64
	// Records is the URL of the full audit records, starting at the oldest listed event. It is set
	// for admins and auditors only.
	Records string
	// Key is set if the events are the history of this key. Notes then says what that history
	// cannot show.
	Key   string
	Notes []string

	request *viewRequest
}

func (l activityList) NodeName(id string) string { return l.request.NodeName(id) }

// Rows returns the rows of the table.
func (l activityList) Rows() []events.Row {
	rows := slices.Clone(l.folded)
	for _, e := range l.Events {
		seq := uint64(e.Seq) //nolint:gosec // never negative
		rows = append(rows, events.Row{Events: []wire.Event{e}, Count: 1, First: seq, By: e.Author()})
	}
	return rows
}

// Rest returns the address of the events that a row counts but does not list, or "" if the row
// lists all its events.
func (l activityList) Rest(row events.Row) string {
	if row.Count == len(row.Events) {
		return ""
	}
	return l.request.Link("by", "event", "after", strconv.FormatInt(row.Events[len(row.Events)-1].Seq, 10))
}

// eventLine is an event whose summary is cut around the name of its pod, which becomes a link.
type eventLine struct {
	Before, Pod, Link, After, Note string
	Warns                          bool
}

func (l activityList) Line(e wire.Event) eventLine {
	gap := l.Key != "" && e.Action == audit.ActionRestore
	line := eventLine{Before: e.Summary, Link: podLink(e.Area, e.Object), Note: e.Note, Warns: e.Refused != "" || gap}
	if before, after, found := strings.Cut(e.Summary, e.Object); found && line.Link != "" {
		line.Before = before
		line.Pod = e.Object
		line.After = after
	}
	return line
}

func (v *viewRequest) activity() (any, error) {
	before, err := v.afterParam()
	if err != nil {
		return nil, err
	}
	search := v.Param("q")
	if v.call.Caller.ReadsAudit() {
		if k := events.KeyNamedBy(v.state, search); k != nil {
			return v.keyHistory(k), nil
		}
	}
	list := activityList{request: v}
	filter := events.Filter{Before: before, Area: wire.Area(v.Param("area")), Search: search, Limit: pageRows}
	if v.Param("by") == "event" {
		list.Events, list.Next = events.List(v.state, v.call.Caller, filter)
	} else {
		list.folded, list.Next = events.Story(v.state, v.call.Caller, filter)
	}
	if rows := list.Rows(); len(rows) > 0 && v.call.Caller.ReadsAudit() {
		list.Records = fmt.Sprintf("/v1/audit?from=%d&limit=10000", rows[len(rows)-1].First)
	}
	return list, nil
}

// Areas returns the areas by which events can be filtered.
func (v *viewRequest) Areas() []string {
	all := []string{"keys", "deposits", "clouds", "cluster"}
	return slices.DeleteFunc(all, func(area string) bool { return !v.Uses(wire.Area(area)) })
}

// keyHistory returns all events of a key. It ignores the selected area, so that no filter hides a
// former holder or a gap in the history.
func (v *viewRequest) keyHistory(k *fsmpb.Key) activityList {
	history := events.OfKey(v.state, k)
	slices.Reverse(history.Events)
	pubkey := httpserver.Hex(k.GetPubkey())
	return activityList{
		Events:  history.Events,
		Key:     pubkey,
		Notes:   history.Notes,
		Records: "/v1/audit?limit=10000&key=" + pubkey,
		request: v,
	}
}
