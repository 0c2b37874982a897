package signer

import (
	"bytes"
	"fmt"
	"time"
)

// disputeFor is how long the leader prefers that another node leads, after it has received a
// request for another chain. It spans two of the periodic checks of whether the leader is fit to
// lead.
const disputeFor = 5 * time.Second

// checkRoot fails if a member asks for signatures on a different chain than the leader's. The
// leader's slots would be wrong for that chain.
func (l *leaderClient) checkRoot(root []byte) error {
	if len(root) == 0 || bytes.Equal(root, l.chain.GenesisValidatorsRoot[:]) {
		return nil
	}
	if len(l.node.View().Network().GetGenesisValidatorsRoot()) == 0 {
		l.disputedAt.Store(new(time.Now()))
	}
	return fmt.Errorf(
		"the leader is configured with genesis validators root 0x%x, not 0x%x: give all members the same --network",
		l.chain.GenesisValidatorsRoot, root)
}

// Disputed returns why another node should lead, or "" if there is no reason. The first signature
// records the network in the state. Until then, if a pod and a member agree on another network, the
// leader's flags are presumed to be wrong.
func (s *Signer) Disputed() string {
	if at := s.leader.disputedAt.Load(); at != nil && time.Since(*at) < disputeFor {
		return "a member and its validator client use a different network than this node is configured for"
	}
	return ""
}
