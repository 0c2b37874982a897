package overview

import (
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
)

// outageItem returns the item which says that the cluster cannot work, or nil.
func (ov *fullOverview) outageItem() *item {
	return ov.firstItem(attention.NoLeader, attention.WritesStalled)
}

// outageHeadline returns the headline of a cluster that cannot work. It is empty unless an item
// reports an outage.
func (ov *fullOverview) outageHeadline() string {
	it := ov.outageItem()
	switch {
	case it == nil:
		return ""
	case ov.cluster.Removed:
		return it.title + " from the cluster"
	case it.kind == attention.NoLeader && ov.lacksMajority():
		return "No majority: " + ov.outageEffect()
	}
	return it.title + ": " + ov.outageEffect()
}

func (ov *fullOverview) lacksMajority() bool {
	voters := 0
	reachable := 0
	for _, m := range ov.cluster.Members {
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

func (ov *fullOverview) outageEffect() string {
	switch {
	case !ov.unused.Validators:
		return "nothing is signed or allocated"
	case !ov.unused.Clouds:
		return "no kubeconfig is issued or renewed"
	}
	return "nothing can be changed"
}

// outageText is the beginning of an item's sentence about a cluster that cannot work.
func (ov *fullOverview) outageText() string {
	switch {
	case !ov.unused.Validators:
		return "Nothing can be changed, and the remote signer signs no blocks or attestations"
	case !ov.unused.Clouds:
		return "Nothing can be changed, and issued kubeconfigs work only until their certificates or tokens expire"
	}
	return "Nothing can be changed"
}
