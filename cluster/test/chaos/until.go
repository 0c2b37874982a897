package main

import (
	"context"
	"slices"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/history"
	"github.com/keysteward/keysteward/node/sleep"
)

// untilCheckGap is the time between checks for the violation that --until names.
const untilCheckGap = 3 * time.Second

// awaitMatchingViolation returns when a violation seems to match --until, or the context ends.
func (w *workload) awaitMatchingViolation(ctx context.Context) {
	for sleep.For(ctx, untilCheckGap) == nil {
		// An interrupted read would leave a partial block in the ledger.
		if len(w.matchingViolations(context.WithoutCancel(ctx))) > 0 {
			return
		}
	}
}

// matchingViolations returns the violations that match --until, from those checks of the audit that
// are quick and need no settled cluster. While clients or faults run, their records are incomplete,
// and the result is only a hint.
func (w *workload) matchingViolations(ctx context.Context) []string {
	until := w.program.until
	if until == nil {
		return nil
	}
	return slices.DeleteFunc(w.quickViolations(ctx), func(v string) bool { return !until.MatchString(v) })
}

func (w *workload) quickViolations(ctx context.Context) []string {
	s := w.cluster
	if s.duties != nil {
		// The other checks would take processor time from the nodes.
		return s.duties.judge().violations
	}
	_, needless := s.earlyElections()
	found := slices.Concat(needless, w.signing.Found(),
		w.validators.forbidden(w.signing, w.rec.Now()), history.CheckReads(w.rec.Ops()))
	if chain, err := s.ledger.Read(ctx); err == nil {
		// The audit reports a chain that stays unreadable.
		found = slices.Concat(found, w.owners.overpaid(chain), w.sharedPods.violations(chain))
	}
	return found
}
