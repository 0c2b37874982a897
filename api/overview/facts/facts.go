// Package facts collects what this node knows about the cluster: its own state (scan.go,
// history.go), what the members report about themselves (reports.go), and the leader's summary of
// the chain (chain.go). It works without a leader, and judges nothing that needs a person.
package facts

import (
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/signinhealth"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/pq"
)

// Settings has what the checks need of the server's configuration. Zero means unknown or off.
type Settings struct {
	// Network is the name of the chain.
	Network string
	// Genesis is the start of the beacon chain, and GloasAt the published time of that fork.
	Genesis, GloasAt time.Time
	// Epoch and Slot are their lengths.
	Epoch, Slot   time.Duration
	WithoutClouds bool
	// ExitLimit is the daily limit of exits for each pool.
	ExitLimit fsm.DailyExitLimit
	// BLSDeposits is set if the cluster pays for validators with BLS withdrawal credentials.
	BLSDeposits bool
}

// Facts is what this node knows at one time. All checks and callers share it, so it is never
// modified once [Collector.Collect] has returned it.
type Facts struct {
	Settings
	Progress
	// Scan can be older than the other facts, because scanning a large state is expensive.
	*Scan

	At     time.Time
	View   *fsm.View
	Status node.Status
	Unused wire.Unused
	// Readiness has this node's readiness checks, but only while it knows no member.
	Readiness []node.Check

	Cluster wire.ClusterFigures
	// Reports has the last report of each member, by its ID.
	Reports map[string]MemberReport
	// lastCoverage bridges a change of leader.
	lastCoverage lastCoverage
	// Refusals has the signing requests that reachable members have refused, most frequent first.
	Refusals []wire.SigningRefusals

	// Chain is nil if no leader has read the duties from the chain.
	Chain *watcher.Summary
	// ChainProblem says why the leader cannot read them.
	ChainProblem string
	// Outlook has the chain's forks, finality and deposit queue.
	Outlook watcher.Outlook
	Gloas   watcher.Fork
	// Standstill is nil unless the leader's beacon nodes show no recent blocks of a custom network.
	Standstill *watcher.Standstill
	// Silent has the keys that have not signed an attestation recently. It is a fallback, and is
	// set only if Chain is missing or outdated.
	Silent duty.SilentKeys

	// PQ is nil unless Heze is scheduled, or the cluster uses post-quantum keys. In a large cluster
	// it can be older than the other facts.
	PQ *pq.Summary

	// Misplaced can be older than the other facts in a large cluster.
	Misplaced []MisplacedKeys

	// RecipientChanged says when each pool last changed its fee recipient.
	RecipientChanged map[string]time.Time
	// past goes on following the audit log, so it can be newer than the other facts.
	past *duty.Past
	// Retirements and IgnoredStakeChanges are from the audit records of the last day.
	Retirements         []Retirement
	IgnoredStakeChanges []*fsmpb.Audit
	Endings             Endings

	ExpiringTokens       []access.ExpiringToken
	ExpiringCertificates []access.CallerCertificate
	IgnoredEntries       []access.IgnoredEntry
	BroadGrants          []access.BroadGrant
	SlowedCallers        []access.SlowedCaller
	// SignIn is this node's present record of failed sign-ins. It is nil without OIDC.
	SignIn *signinhealth.Report
}

// Clock returns the chain's clock, which is zero if the chain is unknown.
func (s *Settings) Clock() beaconapi.Clock {
	if s.Slot == 0 {
		return beaconapi.Clock{}
	}
	perEpoch := uint64(s.Epoch / s.Slot) //nolint:gosec // positive
	return beaconapi.Clock{Genesis: s.Genesis, Slot: s.Slot, PerEpoch: perEpoch}
}
