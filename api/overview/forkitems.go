package overview

import (
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

const forkTimeLayout = "2 January 2006 15:04 MST"

// outlookItems returns the items about the chain as a whole.
func (s *snapshot) outlookItems(epoch time.Duration) (items []item) {
	o := s.outlook
	for _, f := range slices.Concat([]beacon.Fork{o.Fork}, o.Scheduled) {
		if f.Name == "" || f.IsKnown() {
			continue
		}
		items = append(items, item{
			code: "fork-unknown", object: f.Name, concerns: everybody, title: "This version does not know the fork " + f.Name,
			text: fmt.Sprintf("It applies from epoch %d, on %s. The signer refuses new kinds of messages, and duties may be misread.",
				f.Epoch, f.At.Format(forkTimeLayout)),
			action: "Upgrade Keysteward and the validator clients to versions that support the fork.",
		})
	}
	if change := o.OtherSlots; change.ToMs != 0 {
		when := "Now"
		if change.At.After(s.at) {
			when = "From " + change.At.Format(forkTimeLayout)
		}
		items = append(items, item{
			code: "slot-length", concerns: everybody, title: "The chain changes the length of its slots",
			text: fmt.Sprintf("%s a slot lasts %d ms, but the cluster assumes %d ms. With shorter slots, it stops signing duties.",
				when, change.ToMs, change.FromMs),
			action: "Upgrade Keysteward to a version that supports the change. On a custom network, check --seconds-per-slot.",
		})
	}
	if o.Finality.IsStalled() {
		items = append(items, item{
			code: "chain-not-finalizing", concerns: everybody, title: "The beacon chain does not finalize",
			text: fmt.Sprintf("In epoch %d, the last finalized epoch is %d. Deposits wait, and each missed attestation costs more than usual.",
				o.Finality.Present, o.Finality.Finalized),
			action: "Compare with a beacon node of another client, because yours may be on a minority chain. Keep the validators running.",
		})
	}
	if o.Problem != "" {
		items = append(items, item{
			code: "duties-unknown", title: "Forks, finality or queued deposits cannot be read", grace: 2 * epoch,
			text:   withReason("What status says about them can be outdated", o.Problem),
			action: "Check that the beacon node serves its configuration, its finality checkpoints and its pending deposits.",
		})
	}
	return items
}

// outdatedItems names the pods that attest, but ask for none of the fork's new messages.
func (s *snapshot) outdatedItems(view *fsm.View) (items []item) {
	named := make(map[string]bool)
	for _, m := range s.cluster.Members {
		for _, outdated := range s.reports[m.ID].Outdated {
			p := &fsmpb.Pod{Namespace: outdated.Namespace, Name: outdated.Pod, Uid: outdated.UID}
			it := podItem("client-outdated", p, time.Time{})
			if _, serves := poolOfPod(view, p); !serves || named[it.object] || s.reports[m.ID].unreachable {
				continue
			}
			named[it.object] = true
			it.title = it.object + " asks for none of the messages of Gloas"
			it.text = fmt.Sprintf("It had %d attestations signed, but no vote on a payload. Such a client also loses its blocks or their fees.",
				outdated.Attestations)
			it.action = "Update its validator client to a version that signs these messages remotely (docs/validators/forks.md)."
			items = append(items, it)
		}
	}
	return items
}

// poolOfPod returns the pool whose keys the pod serves.
func poolOfPod(view *fsm.View, p *fsmpb.Pod) (pool string, serves bool) {
	if m := view.PoolPod(p); m != nil {
		return view.PoolName(m.GetPool()), true
	}
	a := view.Allocation(p.GetNamespace(), p.GetName())
	return view.PoolName(a.GetPool()), a.GetPod().GetUid() == p.GetUid() && a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
}
