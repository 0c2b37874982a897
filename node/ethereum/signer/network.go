package signer

import (
	"bytes"
	"fmt"
	"time"
)

// disputeFor is how long a leader prefers another one after a request for another chain. It covers
// two checks of its fitness.
const disputeFor = 5 * time.Second

// checkRoot fails if a member asks for signatures on another chain than the leader's, whose slots
// would not fit. Members of version 0.6.0 and older name no chain.
func (l *leaderClient) checkRoot(root []byte) error {
	if len(root) == 0 || bytes.Equal(root, l.chain.GenesisValidatorsRoot[:]) {
		return nil
	}
	if len(l.node.View().Network().GetGenesisValidatorsRoot()) == 0 {
		l.disputedAt.Store(new(time.Now()))
	}
	return fmt.Errorf(
		"the leader's flags have genesis validators root 0x%x, not 0x%x: give all members the same --network",
		l.chain.GenesisValidatorsRoot, root)
}

// Disputed returns why another node should lead, or "" if there is no reason. Before the first
// signature has recorded the network, a pod and a member that agree on it weigh more than the
// leader's flags.
func (s *Signer) Disputed() string {
	if at := s.leader.disputedAt.Load(); at != nil && time.Since(*at) < disputeFor {
		return "a member and its validator client use another network than this node's flags name"
	}
	return ""
}
