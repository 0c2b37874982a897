package checks

import (
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/format"
)

var ProxyLacksNodes = &Kind{
	Code: "proxy-lacks-nodes", Severity: warning, Area: wire.AreaKeys,
	Alert: generalAlert, Runbook: remedyTable,
	When: "a `signer-proxy` has so few addresses in `--signer` that it would stop after a loss of nodes " +
		"that the cluster survives",
	Notes: []string{"Only proxies with `--pool` or `--keymanager-url` report their addresses."},
}

var proxyAddresses = Check{Kinds: []*Kind{ProxyLacksNodes}, Find: proxyAddressItems}

// proxyAddressItems does not ask for every member's address, so that three still suffice for five
// voters.
func proxyAddressItems(f *facts.Facts) (items []Item) {
	voters := 0
	for _, m := range f.Cluster.Members {
		if m.Voter {
			voters++
		}
	}
	survivable := (voters - 1) / 2
	named := make(map[string]bool)
	for _, n := range f.ClientNotes() {
		if n.Signers <= 0 || n.Signers > survivable {
			continue
		}
		it := podItem(ProxyLacksNodes, &fsmpb.Pod{Namespace: n.Namespace, Name: n.Pod}, time.Time{})
		if named[it.Object] {
			continue
		}
		named[it.Object] = true
		it.Title = "The proxy of " + it.Object + " knows too few nodes"
		it.Text = fmt.Sprintf("Its --signer has only %s. The cluster survives the loss of that many nodes, "+
			"but this pod would miss all duties.", format.Count(n.Signers, "address", "addresses"))
		it.Action = "Restart the proxy with the --signer-addr of every node in --signer. " +
			"If it reaches all nodes through a load balancer, add --load-balanced instead."
		items = append(items, it)
	}
	return items
}
