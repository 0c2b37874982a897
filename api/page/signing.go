package page

import (
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// podProblems has the states that attention items give their pod. The last one that applies is shown.
var podProblems = []struct {
	kind   *attention.Kind
	status status
}{
	{attention.ClientOutdated, status{"warn", "Client outdated"}},
	{attention.PodSkipsDuties, status{"warn", "Skips duties"}},
	{attention.VotesWrong, status{"warn", "Wrong votes"}},
	{attention.BlockLost, status{"warn", "Loses blocks"}},
	{attention.DutiesMissed, status{"warn", "Misses duties"}},
	{attention.SigningFailed, status{"warn", "Signing failed"}},
	{attention.FeeRecipient, status{"bad", "Wrong fee recipient"}},
	{attention.AttestationRefused, status{"bad", "Attestation refused"}},
	{attention.SignatureRefused, status{"bad", "Signature refused"}},
}

// showSigning adds to a pod's table row how it performed its duties according to the chain, what the codes of its attention items
// say, and whether its signing is paused.
func (v *visit) showSigning(row *podRow, p pod, codes []string) {
	if !v.SignedIn() || !p.holding.Serves() {
		return
	}
	d := v.ChainDuties
	for _, g := range d.Pods {
		if g.Namespace != p.GetNamespace() || g.Pod != p.GetName() {
			continue
		}
		row.Duties += fmt.Sprintf("Epoch %d on the chain: %d of %s. ", d.Epoch, g.Counts.Attested,
			count(g.Counts.Attested+g.Counts.MissedAttestations, "attestation", "attestations"))
		if g.Failing+g.FailingSync > 0 {
			row.Status = status{"warn", "Misses duties"}
		}
	}
	for _, problem := range podProblems {
		if slices.Contains(codes, problem.kind.Code()) {
			row.Status = problem.status
		}
	}
	for _, next := range d.Upcoming {
		if next.Namespace == p.GetNamespace() && next.Pod == p.GetName() {
			row.Duties += fmt.Sprintf("It proposes a block at %s UTC: do not restart it before.", next.At.UTC().Format(time.TimeOnly))
			break
		}
	}
	if !p.holding.Remote || len(p.holding.Keys) == 0 { // A pod of a shared pool can have no keys assigned.
		return
	}
	row.MayPause = v.May("pause")
	// Check whether a pause covers the pod, its pool or the whole cluster. Skip the first result of TargetsOf, which stands
	// for the single key: one paused key does not mean that the pod is paused.
	for _, t := range v.state.TargetsOf(p.Pod, v.state.Key(p.holding.Keys[0]))[1:] {
		if v.state.Pause(t) != nil {
			row.Status = status{"warn", "Paused"}
			row.MayPause = false
		}
	}
}

func (v *visit) showPause(row *keyRow, k *fsmpb.Key) {
	remote := v.state.IsWithSigner(k)
	switch pause := v.state.PauseOf(k.GetHolder(), k); {
	case !v.SignedIn(), k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED:
	case fsm.IsContradicted(k), pause.GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE:
		row.Status = status{"bad", "Runs elsewhere"}
	case remote && pause != nil:
		row.Status = status{"warn", "Paused"}
	default:
		row.MayPause = remote && v.May("pause") && v.call.Caller.HasPool(v.state.PoolOf(k))
	}
}
