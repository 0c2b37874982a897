package signer

import (
	"context"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

// checkForkVersion refuses a message whose signature the chain would reject for its fork version.
// It must run before the signing history is updated. Otherwise the worthless signature would enter
// the history, and a client that knows the fork could no longer do the key's duty.
func (s *Signer) checkForkVersion(ctx context.Context, r *shares.Request, m *message.Message) error {
	if s.forkVersions == nil || !m.HasFork {
		return nil
	}
	epoch := m.Epoch
	// The gossip network verifies proposer preferences with the state of the epoch before the
	// proposal (specs/gloas/p2p-interface.md of the consensus specifications). For a fork's first
	// epoch, that state has the former version.
	if m.Type == message.TypeProposerPreferences {
		epoch = max(epoch, 1) - 1
	}
	if err := s.forkVersions.Check(ctx, m.ForkVersion, epoch); err != nil {
		s.shares.RefusedAsOutdated(r)
		return refusedError(&fsm.Refusal{Code: SupersededFork, Detail: err.Error()})
	}
	return nil
}
