package facts

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/signinhealth"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/sleep"
)

// hasLostDisk reports whether the node that answers at a member's address is that member with an
// empty data folder. The folder holds the ID, so such a node has the same name but a new ID.
func hasLostDisk(member, answering string) bool {
	name := node.NameOf(member)
	return name != "" && answering != member && node.NameOf(answering) == name
}

// ReportPath is the URL path on the Raft port where other members fetch this node's [Report].
const ReportPath = "/peer/v1/report"

const (
	// ReportInterval is the time between two requests for the report of a member.
	ReportInterval = 2 * time.Second
	maxReportBytes = 4 << 20
)

// Reports keeps the last report of each member. Every node asks all other members, so that it can
// tell which are unreachable even if there is no leader. A nil Reports contains no reports.
type Reports struct {
	started     time.Time
	localReport func() Report
	uses        func() access.Uses
	members     http.RoundTripper
	last        atomic.Pointer[map[string]MemberReport]
	chain       atomic.Pointer[ChainEpochs]
	sightings   atomic.Pointer[map[string]Sighting]
	oneWay      oneWayLinks
	// onCollected is called each time that all members have been asked for their reports.
	onCollected func()
	// watchSignIn keeps signIn up to date. Both can be nil.
	signIn      *signinhealth.Record
	watchSignIn func(context.Context)
}

// MemberReport is a member's last report with the time of its arrival.
type MemberReport struct {
	Report
	ReceivedAt  time.Time
	Unreachable bool
	// LostDisk means that the member is unreachable because its node runs with an empty data
	// folder.
	LostDisk bool
}

// NewReports creates an empty collection. It sends no requests until [Reports.Run] is called.
func NewReports(own func() Report, members http.RoundTripper) *Reports {
	return &Reports{
		started:     time.Now().UTC(),
		localReport: own,
		uses:        func() access.Uses { return access.Uses{} },
		members:     members,
		onCollected: func() {},
	}
}

func (r *Reports) ownReport() Report {
	report := r.localReport()
	report.Uses = r.uses()
	if r.signIn != nil {
		report.SignIn = r.signIn.Report()
	}
	if sightings := r.sightings.Load(); sightings != nil {
		report.Sightings = *sightings
	}
	report.CannotDial = r.oneWay.members()
	now := time.Now().UTC()
	report.Runs = MergeRuns(r.All(), now)
	if use := newestSeedUse(r.All(), pastEventRetention, now); use != nil &&
		(report.SeedUse == nil || use.At.After(report.SeedUse.At)) {
		report.SeedUse = use
	}
	if report.Signer {
		report.Runs = append(report.Runs, SignerRun{report.ID, r.started, now, report.Duties})
	}
	return report
}

// ServeHTTP sends this node's report to another member.
func (r *Reports) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r.oneWay.recordRequest(request.Header.Get(requesterHeader))
	w.Header().Set("Content-Type", httpserver.JSONType)
	_ = json.NewEncoder(w).Encode(r.ownReport()) //nolint:errchkjson // the member disconnected
}

// Run collects reports until the context ends.
func (r *Reports) Run(ctx context.Context, status func() node.Status) {
	var watching sync.WaitGroup
	defer watching.Wait()
	if r.watchSignIn != nil {
		watching.Go(func() { r.watchSignIn(ctx) })
	}
	for {
		r.collect(ctx, status())
		r.onCollected()
		if sleep.For(ctx, ReportInterval) != nil {
			return
		}
	}
}

// collect asks all members at once, so that their applied indexes can be compared.
func (r *Reports) collect(ctx context.Context, status node.Status) {
	ctx, cancel := context.WithTimeout(ctx, ReportInterval)
	defer cancel()
	answers := make([]MemberReport, len(status.Peers))
	var asked sync.WaitGroup
	for i, p := range status.Peers {
		asked.Go(func() {
			if p.ID == status.NodeID {
				answers[i] = MemberReport{Report: r.ownReport(), ReceivedAt: time.Now().UTC()}
			} else if report, answered := r.fetchReport(ctx, status.NodeID, p); answered {
				answers[i] = MemberReport{Report: report, ReceivedAt: time.Now().UTC()}
			} else {
				answers[i] = r.All()[p.ID]
				answers[i].Unreachable = true
				answers[i].LostDisk = hasLostDisk(p.ID, report.ID)
			}
		})
	}
	asked.Wait()
	all := make(map[string]MemberReport, len(answers))
	for i, p := range status.Peers {
		all[p.ID] = answers[i]
	}
	r.oneWay.recordAnswers(status.Peers, all)
	r.rememberChain(all)
	r.last.Store(&all)
}

func (r *Reports) fetchReport(ctx context.Context, ownID string, p node.Peer) (report Report, answered bool) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+p.Raft+ReportPath, nil)
	if err != nil {
		return report, false
	}
	request.Header.Set(requesterHeader, ownID)
	answer, err := r.members.RoundTrip(request)
	if err != nil {
		return report, false
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(io.LimitReader(answer.Body, maxReportBytes))
	if answer.StatusCode == http.StatusNotFound {
		// The member is reachable, but its version has no reports.
		return report, true
	}
	answered = err == nil && json.Unmarshal(data, &report) == nil && report.ID == p.ID
	return report, answered
}

// All returns the last report of each member, by its ID. The caller must not change it.
func (r *Reports) All() map[string]MemberReport {
	if r == nil || r.last.Load() == nil {
		return nil
	}
	return *r.last.Load()
}
