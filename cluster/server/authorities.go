package server

import (
	"context"
	"fmt"

	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/node"
)

// checkAuthorities returns what is wrong with the certificate authorities in use. No cluster is bootstrapped with such a fault. One
// that exists keeps running and reports it, because its validators would otherwise stop at an upgrade.
func (c certificates) checkAuthorities() error {
	if c.api != nil && c.raft != nil {
		if callers, members := c.raft.Covers(c.api); callers != nil {
			return fmt.Errorf("a caller's certificate can make a member, because %s in --raft-tls-ca covers %s in --tls-client-ca: "+
				"put only the members' own intermediate or CA into --raft-tls-ca", members.Subject, callers.Subject)
		}
	}
	for _, source := range c.sources() {
		if err := source.Unsuitable(); err != nil {
			return err
		}
	}
	return nil
}

// authorityNotes returns the line of /readyz for a fault of the certificate authorities.
func (c certificates) authorityNotes() []node.Check {
	if err := c.checkAuthorities(); err != nil {
		return []node.Check{{Name: overview.AuthoritiesCheck, Detail: err.Error()}}
	}
	return nil
}

// admitAuthorities refuses to start a node whose certificate authorities cannot lead to a safe, working cluster.
func (c *components) admitAuthorities(ctx context.Context) error {
	fault := c.certificates.checkAuthorities()
	if fault == nil {
		return nil
	}
	if raft := c.certificates.raft; raft != nil && !c.node.HasState() {
		// The members would reject this node, so it could not even ask them whether a cluster exists.
		if err := raft.Unsuitable(); err != nil {
			return fmt.Errorf("--raft-tls-cert, --raft-tls-ca: %w", err)
		}
	}
	if err := c.cluster.CheckBootstrap(ctx); err != nil {
		return err
	}
	c.log.Error("unsuitable certificate authority", "reason", fault)
	return nil
}
