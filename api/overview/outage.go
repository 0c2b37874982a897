package overview

import (
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
)

// outageItem returns the item which says that the cluster cannot work, or nil.
func (s *snapshot) outageItem() *item {
	return s.firstItem(attention.NoLeader, attention.WritesStalled)
}

// outage returns the headline of a cluster that cannot work. It is empty unless an item reports that.
func (s *snapshot) outage() string {
	it := s.outageItem()
	switch {
	case it == nil:
		return ""
	case it.kind == attention.NoLeader && s.lacksMajority():
		return "No majority: " + s.outageEffect()
	}
	return it.title + ": " + s.outageEffect()
}

func (s *snapshot) lacksMajority() bool {
	voters := 0
	reachable := 0
	for _, m := range s.cluster.Members {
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

func (s *snapshot) outageEffect() string {
	switch {
	case !s.unused.Validators:
		return "nothing is signed or allocated"
	case !s.unused.Clouds:
		return "no kubeconfig is issued or renewed"
	}
	return "nothing can be changed"
}

// outageText is the beginning of an item's sentence about a cluster that cannot work.
func (s *snapshot) outageText() string {
	switch {
	case !s.unused.Validators:
		return "Nothing can be changed, and the remote signer signs no blocks or attestations"
	case !s.unused.Clouds:
		return "Nothing can be changed, and issued kubeconfigs work only until their certificates or tokens expire"
	}
	return "Nothing can be changed"
}
