package overview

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
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
	"github.com/keysteward/keysteward/node/sleep"
)

// ReportPath is the URL path on the Raft port where other members fetch this node's [Report].
const ReportPath = "/peer/v1/report"

const (
	reportInterval = 2 * time.Second
	maxReportBytes = 4 << 20
)

// Report has the facts that only a member itself knows. Members of different versions exchange it,
// so its JSON must stay compatible.
type Report struct {
	ID                 string    `json:"id"`
	Version            string    `json:"version"`
	Applied            uint64    `json:"applied"`
	DiskFree           uint64    `json:"diskFree"`
	DiskTotal          uint64    `json:"diskTotal"`
	DiskHangs          bool      `json:"diskHangs,omitempty"`
	Snapshot           time.Time `json:"snapshot,omitzero"`
	CertificateExpires time.Time `json:"certificateExpires,omitzero"`
	CertificateWarning string    `json:"certificateWarning,omitempty"`
	// CannotDial has the IDs of the members that can reach this member, but that this member cannot
	// reach. [Reports] fills it in.
	CannotDial []string `json:"cannotDial,omitempty"`
	// SuspectClocks has the IDs of the voters whose clocks may be wrong, and how far each is ahead
	// of this member's clock.
	SuspectClocks map[string]time.Duration `json:"suspectClocks,omitempty"`
	// HoldsLevel is true if --max-feature-level stops the member from raising the cluster's feature
	// level as far as it could.
	HoldsLevel bool `json:"holdsLevel,omitempty"`
	// Failing maps the name of each failing readiness check to its detail.
	Failing map[string]string   `json:"failing,omitempty"`
	Commits []wire.CommitMinute `json:"commits,omitempty"`
	Backups wire.Backups        `json:"backups,omitzero"`
	// Coverage says how well pods serve the keys of each shared pool. Only the leader reports it.
	Coverage []shares.Coverage `json:"coverage,omitempty"`
	// Blocks has the latest blocks that this member has signed for pods of shared pools.
	Blocks    []shares.SignedBlock   `json:"blocks,omitempty"`
	Signer    bool                   `json:"signer,omitempty"`
	Duties    []wire.DutyHour        `json:"duties,omitempty"`
	Conflicts []Conflict             `json:"conflicts,omitempty"`
	Refusals  []wire.SigningRefusals `json:"refusals,omitempty"`
	// Runs has the counts of Duties for this process, and for every other process of a member that
	// this one has heard of. [Reports] fills it in.
	Runs      []SignerRun          `json:"runs,omitempty"`
	Proposals signer.ProposalLog   `json:"proposals,omitzero"`
	Outdated  []signer.OutdatedPod `json:"outdated,omitempty"`
	Clients   []signer.ClientNote  `json:"clients,omitempty"`
	// RefusedExits lists the refused requests to the webhook for Lido's validator ejector.
	RefusedExits []RefusedExit `json:"refusedExits,omitempty"`
	// BeaconProblems and BeaconUsable are reported only by the leader, because no other member
	// checks its beacon nodes.
	BeaconProblems []BeaconProblem `json:"beaconProblems,omitempty"`
	BeaconUsable   int             `json:"beaconUsable,omitempty"`
	// OtherGenesis is nil unless a beacon node of this member has another genesis time than the
	// cluster.
	OtherGenesis *beacon.OtherGenesis `json:"otherGenesis,omitempty"`
	// WithoutExecution is true if the member has no execution client.
	WithoutExecution bool `json:"withoutExecution,omitempty"`
	// WithoutAuditFile is true if the member runs without --audit-file.
	WithoutAuditFile bool `json:"withoutAuditFile,omitempty"`
	// Chain summarizes the duties on the chain. It dates from the last time that this member was
	// the leader.
	Chain *beacon.Summary `json:"chain,omitempty"`
	// Confirmation describes how the member checks attestations against beacon nodes before
	// signing. It is zero if that check is off.
	Confirmation beacon.ConfirmReport `json:"confirmation,omitzero"`
	// TokenReviews describes an outage of this member's TokenReview requests for pod tokens. It is
	// nil while they work.
	TokenReviews *podtoken.Outage `json:"tokenReviews,omitempty"`
	// Uses lists the recently used credentials that may need an expiry warning. [Reports] fills it
	// in.
	Uses access.Uses `json:"uses,omitzero"`
	// SignIn says why people cannot sign in at this member. [Reports] fills it in.
	SignIn signinhealth.Report `json:"signIn,omitzero"`
}

// BeaconProblem says why a beacon node cannot be used.
type BeaconProblem struct {
	Host    string `json:"host"`
	Detail  string `json:"detail"`
	Syncing bool   `json:"syncing,omitempty"`
	Behind  bool   `json:"behind,omitempty"`
}

// RefusedExit sums up the refused requests for the exit of one validator. Key is empty if the
// validator is unknown.
type RefusedExit struct {
	Key    string    `json:"key,omitempty"`
	Pool   string    `json:"pool,omitempty"`
	Detail string    `json:"detail"`
	Count  int       `json:"count"`
	First  time.Time `json:"first"`
	Last   time.Time `json:"last"`
}

// Conflict describes a pod that asks for a slashable signature, or for a signature with a key that
// it does not hold.
type Conflict struct {
	Namespace string    `json:"namespace"`
	Pod       string    `json:"pod"`
	UID       string    `json:"uid"`
	Key       string    `json:"key"`
	Slashable bool      `json:"slashable"`
	First     time.Time `json:"first"`
	Last      time.Time `json:"last"`
}

// Reports keeps the last report of each member. Every node asks all other members, so that it can
// tell which are unreachable even if there is no leader. A nil Reports contains no reports.
type Reports struct {
	started     time.Time
	localReport func() Report
	uses        func() access.Uses
	members     http.RoundTripper
	last        atomic.Pointer[map[string]receivedReport]
	chain       atomic.Pointer[chainEpochs]
	oneWay      oneWayLinks
	// onCollected is called each time that all members have been asked for their reports.
	onCollected func()
	// watchSignIn keeps signIn up to date. Both can be nil.
	signIn      *signinhealth.Record
	watchSignIn func(context.Context)
}

// receivedReport is a member's last report with the time of its arrival. The report is empty if the
// member's version is too old to send reports.
type receivedReport struct {
	Report
	at          time.Time
	unreachable bool
	// lostDisk means that the member is unreachable because its node runs with an empty data
	// folder.
	lostDisk bool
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
	report.CannotDial = r.oneWay.members()
	now := time.Now().UTC()
	report.Runs = mergeRuns(r.all(), now)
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
		if sleep.For(ctx, reportInterval) != nil {
			return
		}
	}
}

// collect asks all members at once, so that their applied indexes can be compared.
func (r *Reports) collect(ctx context.Context, status node.Status) {
	ctx, cancel := context.WithTimeout(ctx, reportInterval)
	defer cancel()
	answers := make([]receivedReport, len(status.Peers))
	var asked sync.WaitGroup
	for i, p := range status.Peers {
		asked.Go(func() {
			if p.ID == status.NodeID {
				answers[i] = receivedReport{Report: r.ownReport(), at: time.Now().UTC()}
			} else if report, answered := r.fetchReport(ctx, status.NodeID, p); answered {
				answers[i] = receivedReport{Report: report, at: time.Now().UTC()}
			} else {
				answers[i] = r.all()[p.ID]
				answers[i].unreachable = true
				answers[i].lostDisk = hasLostDisk(p.ID, report.ID)
			}
		})
	}
	asked.Wait()
	all := make(map[string]receivedReport, len(answers))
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

func (r *Reports) all() map[string]receivedReport {
	if r == nil || r.last.Load() == nil {
		return nil
	}
	return *r.last.Load()
}
