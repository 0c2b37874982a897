package access

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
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
type slowedTable struct {
	mu      sync.Mutex
	callers map[string]SlowedCaller
}

func (t *slowedTable) add(s SlowedCaller) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forgetOld(time.Now())
	old, exists := t.callers[s.Allowance]
	switch {
	case !exists && len(t.callers) >= maxSlowed:
		return
	case !exists:
	case old.Last.After(s.Last):
		return
	case old.First.Before(s.First):
		s.First = old.First
	}
	t.callers[s.Allowance] = s
}

func (t *slowedTable) forgetOld(now time.Time) {
	maps.DeleteFunc(t.callers, func(_ string, s SlowedCaller) bool { return now.Sub(s.Last).Abs() > slowedNotice })
}

func (t *slowedTable) list(now time.Time) []SlowedCaller {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forgetOld(now)
	return slices.SortedFunc(maps.Values(t.callers), func(a, b SlowedCaller) int {
		return cmp.Compare(a.Allowance, b.Allowance)
	})
}

// SlowedCallers returns the callers that had to wait for their allowance within the last hour.
// Every member calls it regularly, which also keeps its count of the allowances current.
func (g *Gate) SlowedCallers(now time.Time) []SlowedCaller {
	g.limits.records.update()
	list := g.slowed.list(now)
	for i, s := range list {
		list[i].Spender = s.Caller()
		if c := g.limits.records.topSpender(s.Allowance); c != nil {
			list[i].Spender = callerOfRecord(c)
		}
	}
	return list
}
