package page

import (
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// showSigning adds to a pod's table row its duties on the chain, and whether it can be paused.
func (v *viewRequest) showSigning(row *podRow, p listedPod) {
	if !v.SignedIn() || !p.holding.Serves() {
		return
	}
	d := v.ChainDuties
	for _, g := range d.Pods {
		if g.Namespace != p.GetNamespace() || g.Pod != p.GetName() {
			continue
		}
		row.Duties += fmt.Sprintf("Epoch %d on the chain: %d of %s. ", d.Epoch, g.Counts.Attested,
			countWithNoun(g.Counts.Attested+g.Counts.MissedAttestations, "attestation", "attestations"))
	}
	for _, next := range d.Upcoming {
		if next.Namespace == p.GetNamespace() && next.Pod == p.GetName() {
			row.Duties += fmt.Sprintf("It proposes a block at %s: do not restart it before then.",
				writtenTime(next.At))
			break
		}
	}
	if !p.holding.Remote || len(p.holding.Keys) == 0 {
		// A pod of a shared pool can have no keys assigned.
		return
	}
	row.MayPause = v.May("pause")
	// Check whether a pause covers the pod, its pool or the whole cluster. Skip the first result of
	// TargetsOf, which stands for the single key: one paused key does not mean that the pod is
	// paused.
	for _, t := range v.state.TargetsOf(p.Pod, v.state.Key(p.holding.Keys[0]))[1:] {
		if v.state.Pause(t) != nil {
			row.MayPause = false
		}
	}
}

func (v *viewRequest) mayPauseKey(k *fsmpb.Key) bool {
	stopped := fsm.IsContradicted(k) || v.state.PauseOf(k.GetHolder(), k) != nil
	return !stopped && v.state.IsWithSigner(k) && v.May("pause") && v.call.Caller.HasPool(v.state.PoolOf(k))
}
