package overview

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/sleep"
)

// ReportPath is where [Reports] answers on the members' port.
const ReportPath = "/peer/v1/report"

const (
	reportInterval = 2 * time.Second
	maxReportBytes = 256 << 10
)

// Report is what only a member itself knows. Members of different versions exchange it.
type Report struct {
	ID                 string    `json:"id"`
	Version            string    `json:"version"`
	Applied            uint64    `json:"applied"`
	DiskFree           uint64    `json:"diskFree"`
	DiskTotal          uint64    `json:"diskTotal"`
	Snapshot           time.Time `json:"snapshot,omitzero"`
	CertificateExpires time.Time `json:"certificateExpires,omitzero"`
	CertificateWarning string    `json:"certificateWarning,omitempty"`
	// Failing has the details of the failing lines of /readyz, by name.
	Failing map[string]string   `json:"failing,omitempty"`
	Commits []wire.CommitMinute `json:"commits,omitempty"`
	Backups wire.Backups        `json:"backups,omitzero"`
	// Coverage is reported by the leader.
	Coverage  []shares.Coverage      `json:"coverage,omitempty"`
	Signer    bool                   `json:"signer,omitempty"`
	Duties    []wire.DutyHour        `json:"duties,omitempty"`
	Conflicts []Conflict             `json:"conflicts,omitempty"`
	Refusals  []wire.SigningRefusals `json:"refusals,omitempty"`
	// RefusedExits are requests to the ejector's webhook.
	RefusedExits []RefusedExit `json:"refusedExits,omitempty"`
	// Only the leader checks its beacon nodes.
	BeaconProblems []BeaconProblem `json:"beaconProblems,omitempty"`
	BeaconUsable   int             `json:"beaconUsable,omitempty"`
	// Chain is from the time when the member last led.
	Chain *beacon.Summary `json:"chain,omitempty"`
}

// BeaconProblem is why a beacon node cannot be used.
type BeaconProblem struct {
	Host    string `json:"host"`
	Detail  string `json:"detail"`
	Syncing bool   `json:"syncing,omitempty"`
}

// RefusedExit sums up the refused requests for the exit of one validator. Key is empty if the validator is unknown.
type RefusedExit struct {
	Key    string    `json:"key,omitempty"`
	Pool   string    `json:"pool,omitempty"`
	Detail string    `json:"detail"`
	Count  int       `json:"count"`
	First  time.Time `json:"first"`
	Last   time.Time `json:"last"`
}

// Conflict is a pod that asks for a slashable signature, or with a key that it does not hold.
type Conflict struct {
	Namespace string    `json:"namespace"`
	Pod       string    `json:"pod"`
	UID       string    `json:"uid"`
	Key       string    `json:"key"`
	Slashable bool      `json:"slashable"`
	First     time.Time `json:"first"`
	Last      time.Time `json:"last"`
}

// Reports has the last report of each member. Every node asks all others, so that it can tell which
// are unreachable when there is no leader. A nil Reports has none.
type Reports struct {
	own     func() Report
	members http.RoundTripper
	last    atomic.Pointer[map[string]received]
	// collected is called after each round.
	collected func()
}

// received has no report from a member of an older version.
type received struct {
	Report
	at          time.Time
	unreachable bool
}

// NewReports asks nobody before [Reports.Run].
func NewReports(own func() Report, members http.RoundTripper) *Reports {
	return &Reports{own: own, members: members, collected: func() {}}
}

// ServeHTTP answers another member.
func (r *Reports) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", httpserver.JSONType)
	_ = json.NewEncoder(w).Encode(r.own()) //nolint:errchkjson // the member disconnected
}

// Run collects reports until the context ends.
func (r *Reports) Run(ctx context.Context, status func() node.Status) {
	for {
		r.collect(ctx, status())
		r.collected()
		if sleep.For(ctx, reportInterval) != nil {
			return
		}
	}
}

// collect asks all members at once, so that their applied indexes can be compared.
func (r *Reports) collect(ctx context.Context, status node.Status) {
	ctx, cancel := context.WithTimeout(ctx, reportInterval)
	defer cancel()
	answers := make([]received, len(status.Peers))
	var asked sync.WaitGroup
	for i, p := range status.Peers {
		asked.Go(func() {
			if p.ID == status.NodeID {
				answers[i] = received{Report: r.own(), at: time.Now().UTC()}
			} else if report, answered := r.ask(ctx, p); answered {
				answers[i] = received{Report: report, at: time.Now().UTC()}
			} else {
				answers[i] = r.all()[p.ID]
				answers[i].unreachable = true
			}
		})
	}
	asked.Wait()
	all := make(map[string]received, len(answers))
	for i, p := range status.Peers {
		all[p.ID] = answers[i]
	}
	r.last.Store(&all)
}

func (r *Reports) ask(ctx context.Context, p node.Peer) (report Report, answered bool) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+p.Raft+ReportPath, nil)
	if err != nil {
		return report, false
	}
	answer, err := r.members.RoundTrip(request)
	if err != nil {
		return report, false
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(io.LimitReader(answer.Body, maxReportBytes))
	if answer.StatusCode == http.StatusNotFound { // an older version
		return report, true
	}
	answered = err == nil && json.Unmarshal(data, &report) == nil && report.ID == p.ID
	return report, answered
}

func (r *Reports) all() map[string]received {
	if r == nil || r.last.Load() == nil {
		return nil
	}
	return *r.last.Load()
}
