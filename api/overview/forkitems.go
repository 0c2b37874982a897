package overview

import (
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/format"
)

const forkTimeLayout = "2 January 2006 15:04 MST"

// outlookItems returns the items about the chain as a whole. They come from the outlook, which is
// what the leader last read from its beacon nodes about forks, finality and queued deposits.
func (ov *fullOverview) outlookItems(epoch time.Duration) (items []item) {
	o := ov.outlook
	for _, f := range o.UnknownForks(ov.at.Add(beacon.ForkNotice)) {
		items = append(items, item{
			kind:             attention.ForkUnknown,
			object:           f.Name,
			visibleToLimited: allCallers,
			title:            "This version does not know the fork " + f.Name,
			text: fmt.Sprintf("It applies from epoch %d, on %s. "+
				"From then on, deposits stop and the signer refuses what it cannot hash.",
				f.Epoch, f.At.Format(forkTimeLayout)),
			action: "Upgrade Keysteward and the validator clients to versions that support the fork.",
		})
	}
	if change := o.OtherSlots; change.ToMs != 0 {
		when := "Now"
		if change.At.After(ov.at) {
			when = "From " + change.At.Format(forkTimeLayout)
		}
		items = append(items, item{
			kind:             attention.SlotLength,
			visibleToLimited: allCallers,
			title:            "The chain changes the length of its slots",
			text: fmt.Sprintf(
				"%s a slot lasts %d ms, but the cluster assumes %d ms. With shorter slots, it stops signing duties.",
				when, change.ToMs, change.FromMs),
			action: "Upgrade Keysteward to a version that supports the change. " +
				"On a custom network, check --seconds-per-slot.",
		})
	}
	if o.Finality.IsStalled() {
		items = append(items, item{
			kind:             attention.ChainNotFinalizing,
			visibleToLimited: allCallers,
			title:            "The beacon chain does not finalize",
			text: fmt.Sprintf("In epoch %d, the last finalized epoch is %d. "+
				"Deposits wait, and each missed attestation costs more than usual.",
				o.Finality.Present, o.Finality.Finalized),
			action: "Compare with a beacon node of another client, " +
				"because yours may be on a minority chain. Keep the validators running.",
		})
	}
	if o.Problem != "" {
		items = append(items, item{
			kind: attention.DutiesUnknown, title: "Forks, finality or queued deposits cannot be read", grace: 2 * epoch,
			text: withReason("What status says about them can be outdated", o.Problem),
			action: "Check that the beacon node serves its configuration, " +
				"its finality checkpoints and its pending deposits.",
		})
	}
	return items
}

// outdatedItems names the pods that ask with a superseded fork version, and those that attest but
// ask for none of the fork's new messages. Each pod gets one item.
func (ov *fullOverview) outdatedItems(view *fsm.View, epoch time.Duration) (items []item) {
	named := make(map[string]bool)
	add := func(p *fsmpb.Pod, since time.Time, predicate, text string) {
		it := podItem(attention.ClientOutdated, p, since)
		if _, serves := shares.PoolOfPod(view, p); !serves || named[it.object] {
			return
		}
		named[it.object] = true
		it.title = it.object + " " + predicate
		it.text = text
		it.action = "Update its validator client to a version that signs this fork's messages remotely " +
			"(docs/validators/forks.md)."
		items = append(items, it)
	}
	for _, r := range ov.refusals() {
		if r.Reason == string(signer.SupersededFork) && !ov.refusalsEnded(view, r, epoch) {
			text := withReason("The remote signer refused "+format.Plural(int(r.Count), "request"), r.Detail)
			add(&fsmpb.Pod{Namespace: r.Namespace, Name: r.Pod, Uid: r.PodUID}, r.First, "has missed a fork", text)
		}
	}
	for _, m := range ov.cluster.Members {
		if ov.reports[m.ID].unreachable {
			continue
		}
		for _, o := range ov.reports[m.ID].Outdated {
			text := fmt.Sprintf("It had %d attestations signed, but no vote on a payload. "+
				"Such a client also loses its blocks or their fees.",
				o.Attestations)
			add(&fsmpb.Pod{Namespace: o.Namespace, Name: o.Pod, Uid: o.UID}, time.Time{},
				"asks for none of the messages of Gloas", text)
		}
	}
	return items
}
