package overview

import (
	"net/http"

	"github.com/keysteward/keysteward/api/overview/internal/facts"
)

// These are URL paths on the Raft port.
const (
	// ReportPath is where other members fetch this node's [Report].
	ReportPath = facts.ReportPath
	// KeyEpochsPath is where the leader serves a validator's results.
	KeyEpochsPath = facts.KeyEpochsPath
)

// These are names of checks in [Report].Failing.
const (
	// AuthoritiesCheck fails if the member's certificate authorities are unsafe or unusable.
	AuthoritiesCheck = facts.AuthoritiesCheck
	// ChainCheck fails if the answers of the member's beacon nodes contradict the network that the
	// cluster has recorded. The member stays ready.
	ChainCheck = facts.ChainCheck
)

type (
	// Report has the facts that only a member itself knows.
	Report = facts.Report
	// BeaconProblem says why a beacon node cannot be used.
	BeaconProblem = facts.BeaconProblem
	// RefusedExit sums up the refused requests for the exit of one validator.
	RefusedExit = facts.RefusedExit
	// Conflict describes a pod that asks for a slashable signature, or uses a key of another pod.
	Conflict = facts.Conflict
	// SignerRun has the signing requests that a member has counted during one run of its process.
	SignerRun = facts.SignerRun
	// Reports keeps the last report of each member. A nil Reports contains no reports.
	Reports = facts.Reports
	// KeyEpochs returns the latest results of the validator with the given index.
	KeyEpochs = facts.KeyEpochs
)

// NewReports creates an empty collection. It sends no requests until its method Run is called.
func NewReports(own func() Report, members http.RoundTripper) *Reports {
	return facts.NewReports(own, members)
}
