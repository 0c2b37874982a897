package figures

import (
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/checks"
	"github.com/keysteward/keysteward/api/wire"
)

// outageHeadline returns the headline of a cluster that cannot work. It is empty if it, the item
// about the outage, is nil.
func outageHeadline(f *facts.Facts, it *checks.Item) string {
	switch {
	case it == nil:
		return ""
	case f.Cluster.Removed:
		return it.Title + " from the cluster"
	case it.Kind == checks.NoLeader && lacksMajority(f):
		return "No majority: " + outageEffect(f)
	}
	return it.Title + ": " + outageEffect(f)
}

func lacksMajority(f *facts.Facts) bool {
	voters := 0
	reachable := 0
	for _, m := range f.Cluster.Members {
		if !m.Voter {
			continue
		}
		voters++
		if m.State != wire.MemberStateUnreachable {
			reachable++
		}
	}
	return voters > 0 && reachable <= voters/2
}

func outageEffect(f *facts.Facts) string {
	switch {
	case !f.Unused.Validators:
		return "nothing is signed or allocated"
	case !f.Unused.Clouds:
		return "no kubeconfig is issued or renewed"
	}
	return "nothing can be changed"
}
