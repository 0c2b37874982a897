package page

import (
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/events"
	"github.com/keysteward/keysteward/api/wire"
)

type activityList struct {
	Events []wire.Event
	Next   uint64
	// Records is the URL of the full audit records, starting at the oldest listed event. It is set for admins only.
	Records string
}

func (v *visit) activity() (any, error) {
	before, err := v.position()
	if err != nil {
		return nil, err
	}
	var list activityList
	list.Events, list.Next = events.List(v.state, v.call.Caller, events.Filter{
		Before: before, Area: wire.Area(v.Param("area")), Search: strings.TrimSpace(v.Param("q")), Limit: pageRows,
	})
	if n := len(list.Events); n > 0 && v.call.Caller.Role == access.RoleAdmin && !v.Limited() {
		list.Records = fmt.Sprintf("/v1/audit?from=%d&limit=10000", list.Events[n-1].Seq)
	}
	return list, nil
}
