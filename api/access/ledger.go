package access

import (
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	// effectWindow is how long after a change of a pod or cloud the leader's records about it count
	// as that change's effects.
	effectWindow = 10 * time.Minute

	// Thousands of pods can share one credential, and their restart must not be slowed. So beyond
	// the first chargedStarts of a day, each pod that gets other keys than all before it earns back
	// recordsPerStart. A loop that takes the same keys again earns nothing.
	chargedStarts   = 500
	maxStarts       = 5000
	recordsPerStart = 8
)

// ledger counts the audit records that each allowance has paid for. It reads them from the
// replicated log, so it counts what was really written, refusals included. All members come to the
// same result, also after a restart or a change of leader.
type ledger struct {
	state func() *fsm.View

	mu  sync.Mutex
	log logID
	// next is the sequence number of the first unread record.
	next uint64
	// perRecord is the time in which an allowance regains one record.
	perRecord time.Duration
	accounts  map[string]*account
	// causes has the last change of each pod and cloud.
	causes   map[string]cause
	arrivals arrivals
	pruned   time.Time
	// reserved has the records that each allowance's open changes can still write.
	reserved map[string]int
}

// logID tells apart audit logs that use the same sequence numbers.
type logID struct {
	cluster string
	restore uint64
}

type account struct {
	// fullAt is when the whole allowance will be available again.
	fullAt        time.Time
	lastEmergency time.Time
	// starts has the first key of each pod that got keys in the period since startsSince.
	starts      map[uint32]bool
	startsSince time.Time
	// spenders has the credentials that share the allowance, by [KeyOf].
	spenders map[string]*spender
}

// spender is a credential's part in an account.
type spender struct {
	caller *fsmpb.Caller
	// fullAt is what the account's would be without the other credentials.
	fullAt time.Time
}

// payer is the caller who has caused a record, with her allowance. It is zero for a free one.
type payer struct {
	allowance string
	caller    *fsmpb.Caller
}

type cause struct {
	payer payer
	at    time.Time
}

func newLedger(state func() *fsm.View) *ledger {
	return &ledger{
		state: state, accounts: map[string]*account{}, causes: map[string]cause{}, reserved: map[string]int{},
		arrivals: arrivals{},
	}
}

// reserve sets records aside if the allowance has room for them, besides those of its open changes.
func (l *ledger) reserve(name string, records int) (release func(), fits bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.read()
	if l.used(name, now)+time.Duration(l.reserved[name]+records)*l.perRecord > allowancePeriod {
		return nil, false
	}
	l.reserved[name] += records
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.reserved[name] -= records
		if l.reserved[name] == 0 {
			delete(l.reserved, name)
		}
	}, true
}

// wait returns how long it takes until the allowance has room for a change.
func (l *ledger) wait(name string, urgency Urgency) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.read()
	wait := l.used(name, now) + l.perRecord - allowancePeriod
	if urgency == Restart {
		wait -= restartPeriod
	}
	if a := l.accounts[name]; a != nil && urgency == Emergency {
		wait = min(wait-emergencyPeriod, a.lastEmergency.Add(l.perRecord).Sub(now))
	}
	return max(0, wait)
}

// update reads the new records while the tokens that they name still exist.
func (l *ledger) update() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.read()
}

// topSpender returns the credential that has used the most of an allowance, or nil if none has used
// it lately.
func (l *ledger) topSpender(name string) *fsmpb.Caller {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.accounts[name]
	if a == nil {
		return nil
	}
	var top spender
	for _, key := range slices.Sorted(maps.Keys(a.spenders)) {
		if s := a.spenders[key]; s.fullAt.After(top.fullAt) {
			top = *s
		}
	}
	return top.caller
}

// used returns how long the allowance needs to regain all its records.
func (l *ledger) used(name string, now time.Time) time.Duration {
	if a := l.accounts[name]; a != nil {
		return max(0, a.fullAt.Sub(now))
	}
	return 0
}

// read counts the new records. The caller holds the lock.
func (l *ledger) read() (now time.Time) {
	view := l.state()
	now = time.Now()
	if id := (logID{view.Meta().GetClusterId(), view.Meta().GetRestore().GetNumber()}); id != l.log {
		l.log = id
		l.next = 0
		clear(l.accounts)
		clear(l.causes)
		clear(l.arrivals)
	}
	l.perRecord = allowancePeriod / time.Duration(AllowanceOf(view)) //nolint:gosec // a small number
	for a := range view.Audit(l.next) {
		l.next = a.GetSeq() + 1
		// A leader whose clock was far ahead must not bar a caller until that date.
		l.count(view, a, time.UnixMilli(min(a.GetWallMs(), now.UnixMilli())))
	}
	if now.Sub(l.pruned).Abs() > effectWindow {
		l.prune(view, now)
	}
	return now
}

func (l *ledger) prune(view *fsm.View, now time.Time) {
	l.pruned = now
	l.arrivals.forgetBefore(view.Meta().GetFirstAudit())
	maps.DeleteFunc(l.causes, func(_ string, c cause) bool { return now.Sub(c.at) > effectWindow })
	maps.DeleteFunc(l.accounts, func(_ string, a *account) bool {
		return a.fullAt.Before(now) && now.Sub(a.startsSince) > allowancePeriod
	})
	for _, a := range l.accounts {
		maps.DeleteFunc(a.spenders, func(_ string, s *spender) bool { return now.Sub(s.fullAt) > allowancePeriod })
	}
}

func (l *ledger) count(view *fsm.View, record *fsmpb.Audit, at time.Time) {
	p := l.arrivals.payerOf(record, l.payerOf(view, record, at))
	if p.allowance == "" {
		return
	}
	a := l.accounts[p.allowance]
	if a == nil {
		a = &account{spenders: map[string]*spender{}}
		l.accounts[p.allowance] = a
	}
	cost := l.perRecord
	switch auditaction.Named(record.GetAction()) {
	case auditaction.SigningPause, auditaction.TokenRevoke:
		a.lastEmergency = at
	case auditaction.AllocationGrant:
		if a.earnsBack(record, at) {
			cost -= recordsPerStart * l.perRecord
		}
	}
	a.charge(p.caller, cost, at)
}

func (a *account) charge(c *fsmpb.Caller, cost time.Duration, at time.Time) {
	key := KeyOf(c)
	s := a.spenders[key]
	if s == nil {
		s = &spender{caller: c}
		a.spenders[key] = s
	}
	s.fullAt = laterOf(s.fullAt, at).Add(cost)
	a.fullAt = laterOf(a.fullAt, at).Add(cost)
}

// payerOf returns who has caused a record.
func (l *ledger) payerOf(view *fsm.View, record *fsmpb.Audit, at time.Time) payer {
	subjects := podsOrCloudOf(record)
	if record.GetCaller().GetMethod() == "" {
		for _, subject := range subjects {
			if c, exists := l.causes[subject]; exists && at.Sub(c.at) <= effectWindow {
				return c.payer
			}
		}
		return payer{}
	}
	p := payer{AllowanceName(view, record.GetCaller()), record.GetCaller()}
	if record.GetOutcome() == audit.OutcomeDone {
		for _, subject := range subjects {
			l.causes[subject] = cause{p, at}
		}
	}
	return p
}

// podsOrCloudOf names what the leader may act on because of the record.
func podsOrCloudOf(record *fsmpb.Audit) []string {
	if auditaction.Named(record.GetAction()).Audience() != auditaction.ProjectViewers {
		return fsm.PodsIn(record)
	}
	project, path, _ := strings.Cut(record.GetObject(), "/")
	cloud, _, _ := strings.Cut(path, "/")
	return []string{"cloud " + project + "/" + cloud}
}

// earnsBack counts a grant of keys, and reports whether it earns back [recordsPerStart].
func (a *account) earnsBack(grant *fsmpb.Audit, at time.Time) bool {
	if at.Sub(a.startsSince) > allowancePeriod {
		a.starts = make(map[uint32]bool)
		a.startsSince = at
	}
	before := len(a.starts)
	_, keys := audit.CutKeyList(grant.GetAction(), grant.GetDetail())
	for first := range keys.Ordinals(math.MaxUint32) {
		if before < maxStarts {
			a.starts[first] = true
		}
		break
	}
	return len(a.starts) > max(before, chargedStarts)
}
