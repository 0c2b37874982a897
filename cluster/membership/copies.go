package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/link"
)

// occupant says who answers at this node's recorded address, which is the one in its Raft
// configuration.
type occupant int

const (
	// occupantNone means no answer, or the answer of a node with another ID.
	occupantNone occupant = iota
	// occupantSelf is this process, whatever the spelling of the address and the route to it.
	occupantSelf
	// occupantTwin is another process with this node's ID.
	occupantTwin
	// occupantUnknown is a program that accepts connections, but does not say who it is.
	occupantUnknown
)

// copyCheck finds out whether this node runs on a copy of a running member's data folder. It is
// used by one goroutine.
//
// A node that advertises another address than the recorded one asks there in every round, until it
// reaches itself or its new address is stored. It goes on asking after it has accepted its own
// move, because the original may only have been restarting. A node that advertises the recorded
// address asks once, because a cloned machine keeps its flags.
type copyCheck struct {
	*peerProtocol
	// settled is the recorded address at which this node need not ask again.
	settled string
}

// run stops the node if it is a copy, and then returns [node.ErrOutdatedCopy]. Any other error says
// why it may be one.
func (c *copyCheck) run(ctx context.Context, self node.Member) error {
	recorded := cmp.Or(self.Stored, self.Address)
	if recorded == c.settled {
		return nil
	}
	found := c.occupantOf(ctx, recorded)
	switch {
	case found == occupantTwin:
		c.node.StopAsCopy(recorded)
		return node.ErrOutdatedCopy
	case found == occupantSelf, recorded == c.address:
		c.settled = recorded
	case found == occupantUnknown:
		return stillListens(self.ID, c.address, recorded)
	}
	return nil
}

func (p *peerProtocol) occupantOf(ctx context.Context, address string) occupant {
	id, err := p.fetchIdentity(ctx, address)
	switch {
	case errors.Is(err, link.ErrVacant), err == nil && id.ID != p.node.ID():
		return occupantNone
	case err == nil && id.Process == p.link.Process():
		return occupantSelf
	case err == nil, p.link.FindsTwin(ctx, address, p.node.ID()):
		return occupantTwin
	}
	return occupantUnknown
}

func stillListens(id, address, old string) error {
	return fmt.Errorf(
		"%s is at %s, but a process still listens at its old address %s: stop that process. If it is an outdated "+
			"copy of the member, also set its data folder aside",
		id, address, old)
}

// MayStart returns a channel that is closed once this node may be started with [node.Node.Start].
// [Cluster.Run] must be running. Only a cluster's single voter has to wait: its copy would lead
// without any other node, so it starts only if nothing at its recorded address may be its original.
func (c *Cluster) MayStart() <-chan struct{} {
	config, _ := c.cfg.Node.Configuration() // It has no members while the node closes.
	if config.Voters() == 1 {
		return c.protocol.copyChecked
	}
	now := make(chan struct{})
	close(now)
	return now
}
