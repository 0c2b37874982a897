package operation

import (
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/events"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// listAudit returns one page of audit records, along with the data that a client needs to verify
// the hash chain.
func (s *Service) listAudit(c *httpserver.Call) (httpserver.Answer, error) {
	from, err := fromSeq(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	limit, err := c.Limit()
	if err != nil {
		return httpserver.Answer{}, err
	}
	matches, err := auditFilter(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	records, err := recordsFrom(c, from)
	if err != nil {
		return httpserver.Answer{}, err
	}
	surplus, err := surplusOf(c, records, matches)
	if err != nil {
		return httpserver.Answer{}, err
	}
	view := c.View
	page := wire.AuditPage{
		Records: []wire.AuditRecord{},
		Anchor:  auditHead(view.AuditAnchor()),
		Head:    auditHead(view.AuditHead()),
	}
	for a := range records {
		if !matches(a) {
			continue
		}
		if surplus > 0 {
			surplus--
			continue
		}
		if len(page.Records) == limit {
			page.NextFrom = httpserver.Int(a.GetSeq())
			break
		}
		page.Records = append(page.Records, auditRecord(a))
	}
	return httpserver.OK(page), nil
}

// recordsFrom returns the records from a sequence number on. The query parameter "key" selects the
// records of one validator key.
func recordsFrom(c *httpserver.Call, from uint64) (iter.Seq[*fsmpb.Audit], error) {
	if !c.Query.Has("key") {
		return c.View.Audit(from), nil
	}
	k, err := events.FindKey(c.View, "key", c.Query.Get("key"))
	if err != nil {
		return nil, err
	}
	records := slices.DeleteFunc(c.View.RecordsOfKey(k).Records, func(a *fsmpb.Audit) bool { return a.GetSeq() < from })
	return slices.Values(records), nil
}

// surplusOf returns how many matching records precede those that the query parameter "last" asks
// for.
func surplusOf(c *httpserver.Call, records iter.Seq[*fsmpb.Audit], matches func(*fsmpb.Audit) bool) (int64, error) {
	if !c.Query.Has("last") {
		return 0, nil
	}
	last, err := strconv.ParseInt(c.Query.Get("last"), 10, 64)
	if err != nil || last < 1 {
		return 0, problem.BadField("last", "%s is not a number from 1", problem.Quote(c.Query.Get("last")))
	}
	var total int64
	for a := range records {
		if matches(a) {
			total++
		}
	}
	return max(0, total-last), nil
}

// fromSeq returns the query parameter "from", which is the sequence number of the first record to
// list.
func fromSeq(c *httpserver.Call) (uint64, error) {
	if !c.Query.Has("from") {
		return 0, nil
	}
	n, err := strconv.ParseUint(c.Query.Get("from"), 10, 64)
	if err != nil || n > math.MaxInt64 {
		return 0, problem.BadField("from", "%s is not a sequence number", problem.Quote(c.Query.Get("from")))
	}
	return n, nil
}

const (
	maxAction = 128
	maxFilter = 1024
)

// auditFilter returns a function that matches audit records against the query parameters "action",
// "caller" and "object".
func auditFilter(c *httpserver.Call) (func(*fsmpb.Audit) bool, error) {
	for name, maxLength := range map[string]int{"action": maxAction, "caller": maxFilter, "object": maxFilter} {
		if len(c.Query.Get(name)) > maxLength {
			return nil, problem.BadField(name, "expected 1 to %d bytes", maxLength)
		}
	}
	action := c.Query.Get("action")
	caller := c.Query.Get("caller")
	object := c.Query.Get("object")
	hasObject := c.View.HasObject(object)
	return func(a *fsmpb.Audit) bool {
		matchesPrefix := strings.HasSuffix(action, ".") && strings.HasPrefix(a.GetAction(), action)
		return (action == "" || a.GetAction() == action || matchesPrefix) &&
			(caller == "" || a.GetCaller().GetName() == caller) && (object == "" || hasObject(a))
	}, nil
}

func auditHead(h audit.Head) wire.AuditHead {
	return wire.AuditHead{Seq: httpserver.Int(h.Seq), Hash: h.Hash.String()}
}

func auditRecord(a *fsmpb.Audit) wire.AuditRecord {
	r := fsm.AuditRecord(a)
	return wire.AuditRecord{
		Seq:       httpserver.Int(r.Seq),
		Index:     httpserver.Int(r.Index),
		Term:      httpserver.Int(r.Term),
		Version:   int64(r.Version),
		WallMs:    r.WallMs,
		Caller:    r.Caller,
		RequestID: r.RequestID,
		Action:    r.Action,
		Object:    r.Object,
		Outcome:   r.Outcome,
		Detail:    r.Detail,
		Hash:      r.Hash.String(),
	}
}
