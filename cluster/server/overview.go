package server

import (
	"cmp"
	"maps"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/operation"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	execution "github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// addOverview configures the cluster overview, including the status reports that the members
// exchange for it.
func (o *options) addOverview(c *components, d deposits.Config) {
	c.memberTransport = c.link.Client(time.Minute).Transport
	c.overview = overview.Config{
		Network: o.deposits.network,
		Reports: facts.NewReports(func() facts.Report {
			r := c.ownReport(o.version)
			r.HoldsLevel = o.node.maxFeatureLevel > 0 && o.node.maxFeatureLevel < fsm.FeatureLevel
			r.WithoutExecution = !d.Configured()
			return r
		}, c.memberTransport),
		Epochs:      c.epochLedger,
		KeyEpochs:   func(index uint64) duty.RecentDuties { return c.dutyWatcher.Recent(index) },
		IsCurrent:   func() bool { return c.freshness.Current() },
		LearnBackup: c.learnBackup,
		Gloas:       execution.GloasTime(o.deposits.network),
	}
	if d.Configured() {
		c.overview.MaxFeeWei = d.MaxFee()
		c.overview.KeyCost = d.KeyCost
		c.overview.BLSDeposits = d.Withdrawal.Kind == deposits.BLS && !d.Off
	}
}

// memberHandlers returns the handlers for requests from other members, except for the requests
// about membership.
func (c *components) memberHandlers() map[string]http.Handler {
	handlers := map[string]http.Handler{
		facts.ReportPath:    c.overview.Reports,
		facts.KeyEpochsPath: c.overview.KeyEpochs,
		node.FreshnessPath:  c.freshness,
		node.WallClockPath:  c.node.WallClock(),
		httpserver.ForwardPath: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			// c.api does not exist yet when this handler is created, so it is read at each request.
			c.api.ServeForwarded(w, r)
		}),
		httpserver.RecordPath: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			c.api.ServeRecord(w, r)
		}),
	}
	maps.Copy(handlers, c.caches.Handlers())
	if c.signer != nil {
		maps.Copy(handlers, c.signer.Handlers())
	}
	return handlers
}

func (c *components) ownReport(version string) facts.Report {
	r := facts.Report{
		ID: c.node.ID(), Version: version, Applied: c.node.Status().AppliedIndex, Snapshot: c.node.LastSnapshot(),
		Failing: make(map[string]string), Backups: wire.Backups{Node: c.node.ID()},
	}
	r.DiskFree, r.DiskTotal = c.node.Disk().Space()
	r.DiskRequired = c.node.Disk().Required()
	r.Caches = c.caches.Report()
	r.WithoutAuditFile = c.auditFile == nil
	r.DiskHangs = c.node.DiskHangs() != nil
	r.SuspectClocks = c.node.WallClock().Suspects()
	for _, check := range append(c.node.Checks(), c.readinessNotes()...) {
		if !check.OK {
			r.Failing[check.Name] = check.Detail
		}
	}
	for _, source := range c.certificates.sources() {
		if expires := source.Expiry(); r.CertificateExpires.IsZero() || expires.Before(r.CertificateExpires) {
			r.CertificateExpires = expires
		}
		r.CertificateWarning = cmp.Or(r.CertificateWarning, source.Warning())
	}
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	for _, m := range c.node.Commits() {
		r.Commits = append(r.Commits, wire.CommitMinute{
			Start: m.Start, Entries: m.Entries, MedianMs: ms(m.Median), P99Ms: ms(m.P99),
		})
	}
	if status := c.backupStatus(); status != nil {
		r.Backups = operation.BackupsOf(r.ID, status())
	}
	if c.podTokens != nil {
		r.TokenReviews = c.podTokens.Outage(c.signsWithToken)
	}
	r.SeedUse = c.deposits.SeedUse()
	c.reportBeacon(&r)
	if c.pqChain != nil {
		r.PQChainProblem, r.PQChainProblemSince = c.pqChain.Problem()
	}
	for _, refused := range c.refusedExits.Recent(c.node.View(), time.Now()) {
		r.RefusedExits = append(r.RefusedExits, facts.RefusedExit(refused))
	}
	r.Signer = c.signer != nil
	if r.Signer {
		r.Coverage = c.signer.Shares().Coverage()
		r.Blocks = c.signer.Shares().SignedBlocks()
		chain := c.overview.Reports.Chain()
		r.Proposals = c.signer.Proposals(chain)
		r.Clients = c.signer.Clients()
		r.Outdated = c.signer.OutdatedPods(chain.AttestationsPerPayloadVote())
		c.reportDuties(&r)
	}
	return r
}

// signsWithToken reports whether a pod needs a valid token to keep signing. That is the case if the
// pod uses the remote signer or renews a lease.
func (c *components) signsWithToken(p podtoken.Pod) bool {
	view := c.node.View()
	if view.PoolPod(&fsmpb.Pod{Namespace: p.Namespace, Name: p.Name, Uid: p.UID}) != nil {
		return true
	}
	a := view.Allocation(p.Namespace, p.Name)
	holds := a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD && a.GetPod().GetUid() == p.UID
	return holds && (a.GetRemote() || a.GetLeaseUntilMs() > 0)
}

func (c *components) reportDuties(r *facts.Report) {
	hours, refusals := c.signer.Duties()
	for _, h := range hours {
		r.Duties = append(r.Duties, wire.DutyHour{Start: h.Start, Signed: h.Signed, Missed: h.Missed})
	}
	for _, k := range refusals {
		r.Refusals = append(r.Refusals, wire.SigningRefusals{
			Namespace:  k.Namespace,
			Pod:        k.Pod,
			PodUID:     k.UID,
			Reason:     k.Reason,
			Detail:     k.Detail,
			Count:      k.Count,
			First:      k.First,
			Last:       k.Last,
			Corrected:  k.Corrected,
			Unverified: k.Unverified,
		})
		slashable := k.Reason == string(fsm.Slashable)
		dutyWithoutKey := k.Duty && k.Reason == string(fsm.NotHolder)
		if slashable || dutyWithoutKey {
			r.Conflicts = append(r.Conflicts, facts.Conflict{
				Namespace: k.Namespace,
				Pod:       k.Pod,
				UID:       k.UID,
				Key:       k.Key,
				Slashable: slashable,
				First:     k.First,
				Last:      k.Last,
			})
		}
	}
}
