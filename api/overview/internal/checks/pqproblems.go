package checks

import (
	"fmt"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/format"
)

var (
	PQIgnored = &Kind{
		Code: "pq-ignored", Severity: critical, Area: wire.AreaKeys, IsAhead: true,
		Alert: izarCriticalAlert, Runbook: izarRunbook,
		When: "the chain has ignored a validator's request for Izar, and has no earlier one",
	}
	PQKeyMissing = &Kind{
		Code: "pq-key-missing", Severity: warning, Area: wire.AreaKeys, IsAhead: true,
		Alert: izarWarningAlert, Runbook: izarRunbook,
		When: "a validator's request has a post-quantum key that the cluster lacks",
	}
	PQVRFRoot = &Kind{
		Code: "pq-vrf-root", Severity: critical, Area: wire.AreaKeys, IsAhead: true,
		Alert: izarCriticalAlert, Runbook: izarRunbook,
		When: "a validator's request has the cluster's post-quantum key with another VRF root",
	}
	PQOtherOwner = &Kind{
		Code: "pq-other-owner", Severity: critical, Area: wire.AreaKeys, IsAhead: true,
		Alert: izarCriticalAlert, Runbook: izarRunbook,
		When:  "a validator is to be consolidated at Izar into one with another withdrawal address or pool",
		Notes: []string{"It is listed before the request is final, and also while the target's owner is unknown."},
	}
	PQConsolidationFails = &Kind{
		Code: "pq-consolidation-fails", Severity: critical, Area: wire.AreaKeys, IsAhead: true,
		Alert: izarCriticalAlert, Runbook: izarRunbook,
		When: "the target of a consolidation at Izar is exiting or retired, has no registered key, " +
			"or has too low a sweep threshold",
	}
)

var pqProblems = Check{
	Kinds: []*Kind{PQIgnored, PQKeyMissing, PQVRFRoot, PQOtherOwner, PQConsolidationFails}, Find: pqProblemItems,
}

// pqProblemKinds has the problems that raise an item. Each title takes the name of a pool.
var pqProblemKinds = []struct {
	problem *pq.Problem
	kind    *Kind
	title   string
}{
	{pq.OtherOwner, PQOtherOwner, "Stake of pool %s would go to another owner at Izar"},
	{pq.VRFRootDiffers, PQVRFRoot, "Validators of pool %s could not propose after Izar"},
	{pq.RequestIgnored, PQIgnored, "The chain has ignored requests of pool %s for Izar"},
	{pq.TargetEnded, PQConsolidationFails, "Consolidations of pool %s have a target that has ended"},
	{pq.TargetRetired, PQConsolidationFails, "Consolidations of pool %s have a target that is retired"},
	{pq.TargetUnregistered, PQConsolidationFails, "Consolidations of pool %s have a target without a key"},
	{pq.ThresholdTooLow, PQConsolidationFails, "Consolidations of pool %s do not fit into their target"},
	{pq.KeyMissing, PQKeyMissing, "The cluster lacks post-quantum keys of pool %s"},
}

func pqProblemItems(f *facts.Facts) (items []Item) {
	closes := f.PQForks().ClosesAt
	isClosed := !closes.IsZero() && !f.At.Before(closes)
	for name, pool := range pqPools(f) {
		for _, p := range pqProblemKinds {
			affected := pool.Problems[p.problem]
			if affected.Count == 0 {
				continue
			}
			it := Item{
				Kind: p.kind, Scope: scope.Pool(name), Command: pqListCommand(name),
				Title:  fmt.Sprintf(p.title, name),
				Text:   withReason(nameAffected(affected), affected.Status.ProblemText()),
				Action: strings.ToUpper(p.problem.Action[:1]) + p.problem.Action[1:] + ".",
			}
			if isClosed {
				it.Action = actionAfterClosing(p.problem, it.Action, closes)
			}
			text := withReason(nameAffected(affected), p.problem.Text)
			brief := Brief{Text: text, Action: it.Action, Command: it.Command}
			it.Brief = func(*access.Caller) Brief { return brief }
			items = append(items, it)
		}
	}
	return items
}

// actionAfterClosing advises no replacement, which could leave the validator without any request.
func actionAfterClosing(problem *pq.Problem, usual string, closed time.Time) string {
	tooLate := "Registration is assumed to have closed on " + closed.Format(ForkTimeLayout) + ". "
	switch problem {
	case pq.KeyMissing:
		return usual
	case pq.RequestIgnored:
		return tooLate + "If it is still open: " + problem.Action + "."
	case pq.TargetRetired:
		return "Bring the target back with keysteward keys unretire, if it runs nowhere else."
	case pq.OtherOwner:
		return tooLate + "If keys were moved by mistake, move them back. Otherwise ask the owner, and if she " +
			"does not want this, exit these validators before Izar: their stake then goes to her own address."
	}
	return tooLate + "Replace no request now. Keep the validators running, and tell the owner."
}

func nameAffected(a pq.Affected) string {
	if a.Count == 1 {
		return fmt.Sprintf("Validator %#x", a.First.GetPubkey())
	}
	return fmt.Sprintf("%s, such as %#x", format.Plural(a.Count, "validator"), a.First.GetPubkey())
}
