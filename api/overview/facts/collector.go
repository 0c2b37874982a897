package facts

import (
	"context"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/assumed"
	"github.com/keysteward/keysteward/api/internal/pqview"
	"github.com/keysteward/keysteward/api/internal/signinhealth"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/sleep"
)

// Sources are where the facts come from. All but Node, Shares and Gate can be nil.
type Sources struct {
	Node      httpserver.Node
	Shares    *shares.Shares
	Gate      *access.Gate
	Reports   *Reports
	SignIn    SignInService
	Epochs    *duty.Ledger
	KeyEpochs KeyEpochs
	// IsCurrent reports whether this node's state has caught up with the leader's.
	IsCurrent func() bool
}

// SignInService finds out why people cannot sign in at this node.
type SignInService interface {
	// Check brings the record of Health up to date.
	Check(ctx context.Context, v *fsm.View)
	// Health returns the record of what has failed.
	Health() *signinhealth.Record
}

// OnReports completes this node's reports, and calls collected each time that all members have been
// asked for theirs. Call it before Reports runs or serves requests.
func (s *Sources) OnReports(collected func(map[string]MemberReport)) {
	if s.Reports == nil {
		return
	}
	s.Reports.onCollected = func() { collected(s.Reports.All()) }
	s.Reports.uses = func() access.Uses { return s.Gate.Uses(s.Node.View(), time.Now()) }
	if s.SignIn != nil {
		s.Reports.signIn = s.SignIn.Health()
		s.Reports.watchSignIn = s.watchSignIn
	}
}

// watchSignIn keeps this node's record of sign-in failures up to date, until the context ends.
func (s *Sources) watchSignIn(ctx context.Context) {
	for {
		for _, r := range s.Reports.All() {
			s.SignIn.Health().Learn(r.SignIn)
		}
		s.SignIn.Check(ctx, s.Node.View())
		if sleep.For(ctx, ReportInterval) != nil {
			return
		}
	}
}

// ChainEpochs returns what the chain has recorded in the latest epochs.
func (s *Sources) ChainEpochs() ChainEpochs { return s.Reports.chainEpochs() }

// Started returns when this node began to collect reports, or the zero time if it collects none.
func (s *Sources) Started() time.Time {
	if s.Reports == nil {
		return time.Time{}
	}
	return s.Reports.started
}

// Collector collects facts, and remembers what it needs for the next time. It is not safe for
// concurrent use.
type Collector struct {
	sources   *Sources
	last      *Facts
	history   auditHistory
	silent    duty.SilentScan
	pqCounts  pq.Counter
	misplaced misplacedScan
}

// Hints say what the checks made of earlier facts. They decide how soon a scan is repeated,
// and what this node reports to other members.
type Hints struct {
	// ScanItems counts the items that came from the last [Scan].
	ScanItems int
	// IsRecovering is set while pods may still be recovering from an outage.
	IsRecovering bool
	// Sightings becomes [Report.Sightings]. It must not be changed afterward.
	Sightings map[string]Sighting
}

// NewCollector returns a collector that has collected nothing yet.
func NewCollector(sources *Sources, settings Settings) *Collector {
	return &Collector{sources: sources, last: &Facts{Settings: settings, Scan: &Scan{}, past: sources.Epochs.Past()}}
}

// Collect returns the present facts.
func (c *Collector) Collect(now time.Time, hints Hints) *Facts {
	s := c.sources
	if s.Reports != nil {
		s.Reports.sightings.Store(&hints.Sightings)
	}
	progress := c.last.updated(s.IsCurrent, now) // It must be asked before the state is read.
	view := s.Node.View()
	f := &Facts{
		Settings: c.last.Settings, Progress: progress, Scan: c.last.Scan, past: c.last.past,
		At: now, View: view, Status: s.Node.Status(), Reports: s.Reports.All(),
	}
	f.Unused = f.UnusedProducts(view)
	c.addHistory(f)
	c.addMembers(f)
	c.addChain(f, hints.IsRecovering)
	c.addCredentials(f)
	f.Misplaced = c.misplaced.recent(view, now)
	if pqview.Applies(view, f.PQForks()) {
		f.PQ = c.pqCounts.Recent(view)
	}
	if f.isOutdated(view, now, hints.ScanItems) {
		f.Scan = ScanState(view, s.Shares, f.Outlook.Finality, now)
	}
	c.last = f
	return f
}

func (c *Collector) addHistory(f *Facts) {
	c.history.read(f.View, f.At)
	f.Retirements = slices.Clone(c.history.retirements)
	f.Endings = c.history.endings.count(f.View, f.At)
	f.IgnoredStakeChanges = slices.Clone(c.history.ignored)
	f.past.Follow(f.View, f.At, f.Epoch)
	f.RecipientChanged = f.past.RecipientChanges()
}

func (c *Collector) addMembers(f *Facts) {
	f.Cluster = clusterFigures(f.View, f.Status, f.Reports)
	f.Cluster.Leaders = c.history.namedLeaders(f.View)
	f.Refusals = MergeRefusals(f)
	f.lastCoverage = c.last.lastCoverage.updated(f)
	if len(f.Cluster.Members) == 0 && f.Status.LeaderID == "" && !f.Status.Removed {
		f.Readiness = c.sources.Node.Checks()
	}
}

// addChain adds the newest summary of performed and missed duties. Without a recent one, it finds
// the keys that have stopped attesting in the remote signer's history instead.
func (c *Collector) addChain(f *Facts, isRecovering bool) {
	f.Chain = c.sources.Reports.Chain()
	if f.Chain != nil {
		f.Outlook = outlookAt(f.Chain.Outlook, f.At, f.Epoch)
		own := f.Outlook.Finality.WithoutSecondOpinion()
		if own != f.Outlook.Finality && assumed.RefusesVotes(f.View, f.Refusals, f.Genesis, f.Epoch, f.At) {
			f.Outlook.Finality = own
		}
		f.Standstill = f.Chain.Standstill
		f.ChainProblem = f.Chain.Problem
	}
	f.Gloas = gloasDate(&f.Settings, f.Outlook)
	if f.Epoch == 0 || f.ReadsChain() {
		return
	}
	f.Chain = withoutLastEpoch(f.Chain)
	if f.currentAt.Equal(f.At) {
		c.silent.Update(NewKeyJudge(f, f.View, 0).Judge, isRecovering)
	}
	f.Silent = c.silent.SilentKeys
}

func (c *Collector) addCredentials(f *Facts) {
	gate := c.sources.Gate
	f.ExpiringTokens = gate.ExpiringTokens(f.View, f.At)
	f.ExpiringCertificates = gate.ExpiringCertificates(f.At)
	f.IgnoredEntries = gate.IgnoredEntries()
	f.BroadGrants = gate.BroadGrants(f.View, f.At)
	f.SlowedCallers = gate.SlowedCallers(f.At)
	if c.sources.SignIn != nil {
		f.SignIn = new(c.sources.SignIn.Health().Report())
	}
}
