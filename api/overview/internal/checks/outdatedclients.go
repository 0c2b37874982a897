package checks

import (
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
)

var ClientOutdated = &Kind{
	Code: "client-outdated", Severity: warning, Area: wire.AreaKeys,
	Alert: "KeystewardProposalsFailing", Runbook: "blocks-are-lost",
	When: "a pod sends signing requests with a [superseded fork " +
		"version](../validators/forks.md#a-client-that-misses-a-fork), or attests but never requests " +
		"signatures for [the messages of " +
		"Gloas](../validators/forks.md#clients-that-sign-gloas-blocks-remotely)",
}

var outdatedClients = Check{Kinds: []*Kind{ClientOutdated}, Find: outdatedItems}

// outdatedItems names the pods that ask with a superseded fork version, and those that attest but
// ask for none of the fork's new messages. Each pod gets one item.
func outdatedItems(f *facts.Facts) (items []Item) {
	if f.View.IsAfterIzar() { // No update helps, and pq-pods-deadline says what does.
		return nil
	}
	named := make(map[string]bool)
	add := func(p *fsmpb.Pod, since time.Time, predicate, text string) {
		it := podItem(ClientOutdated, p, since)
		if _, serves := shares.PoolOfPod(f.View, p); !serves || named[it.Object] {
			return
		}
		named[it.Object] = true
		it.Title = it.Object + " " + predicate
		it.Text = text
		it.Action = "Update its validator client to a version that signs this fork's messages remotely " +
			"(docs/validators/forks.md)."
		items = append(items, it)
	}
	for _, r := range f.Refusals {
		if r.Reason == string(signer.SupersededFork) && !refusalsEnded(f, r) {
			text := refusalText(r, r.Detail)
			add(&fsmpb.Pod{Namespace: r.Namespace, Name: r.Pod, Uid: r.PodUID}, r.First, "has missed a fork", text)
		}
	}
	for _, m := range f.Cluster.Members {
		if f.Reports[m.ID].Unreachable {
			continue
		}
		for _, o := range f.Reports[m.ID].Outdated {
			text := fmt.Sprintf("It requested signatures for %d attestations, but not for any payload vote. Such a "+
				"client also loses its blocks or their fees.",
				o.Attestations)
			add(&fsmpb.Pod{Namespace: o.Namespace, Name: o.Pod, Uid: o.UID}, time.Time{},
				"asks for none of the Gloas messages", text)
		}
	}
	return items
}
