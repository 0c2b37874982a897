package access

import (
	"cmp"
	"slices"
	"time"

	"github.com/keysteward/keysteward/node/relay"
)

const (
	// slowedNotice is how long a caller is reported after her last request that had to wait.
	slowedNotice = time.Hour
	maxSlowed    = 100
)

// SlowedCaller is a caller who has used up her allowance of audit records.
type SlowedCaller struct {
	// Allowance is the result of [AllowanceName].
	Allowance string `json:"allowance"`
	// Name, Method and Credential are those of the last request.
	Name       string    `json:"name"`
	Method     string    `json:"method"`
	Credential string    `json:"credential"`
	First      time.Time `json:"first"`
	Last       time.Time `json:"last"`
	// Spender has used the most of the allowance. Each member finds her in the audit log itself.
	Spender Caller `json:"-"`
}

// Caller returns the caller of the last request, without her role and limits.
func (s SlowedCaller) Caller() Caller {
	return Caller{Name: s.Name, Method: s.Method, Credential: s.Credential}
}

// SpenderTokenID returns the ID of the spender's stored token, or "".
func (s SlowedCaller) SpenderTokenID() string {
	if s.Spender.Method != byToken {
		return ""
	}
	return s.Spender.Credential
}

// slowedTable has the callers that any member has slowed, by their allowance.
type slowedTable = relay.Table[string, SlowedCaller]

// addSlowed keeps the earliest start that this member knows.
func (g *Gate) addSlowed(s SlowedCaller) {
	now := time.Now()
	if known := g.slowed.Get(s.Allowance, now).Value; !known.First.IsZero() && known.First.Before(s.First) {
		s.First = known.First
	}
	g.slowed.Add(s.Allowance, relay.Of(s, s.Last, slowedNotice), now)
}

// SlowedCallers returns the callers that had to wait for their allowance within the last hour.
// Every member calls it regularly, which also keeps its count of the allowances current.
func (g *Gate) SlowedCallers(now time.Time) []SlowedCaller {
	g.limits.records.update()
	list := g.slowed.Values(now)
	slices.SortFunc(list, func(a, b SlowedCaller) int { return cmp.Compare(a.Allowance, b.Allowance) })
	for i, s := range list {
		list[i].Spender = s.Caller()
		if c := g.limits.records.topSpender(s.Allowance); c != nil {
			list[i].Spender = callerOfRecord(c)
		}
	}
	return list
}
