package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/format"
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

// copyCheck finds out whether another process runs on a copy of this node's data folder. It cannot
// tell which folder is newer. It is used by one goroutine.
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

// run stops the node if it has a twin, and then returns [datadir.ErrOutdatedCopy]. Any other error
// says why it may have one.
func (c *copyCheck) run(ctx context.Context, self node.Member) error {
	recorded := cmp.Or(self.Stored, self.Address)
	if recorded == c.settled {
		return nil
	}
	found := c.occupantOf(ctx, recorded)
	switch {
	case found == occupantTwin:
		c.node.StopAsCopy(recorded)
		return datadir.ErrOutdatedCopy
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

// stillListens names the order in which to stop, because the node at the new address goes on as
// soon as the old address is vacant, even if its data is the older one.
func stillListens(id, address, old string) error {
	return fmt.Errorf("%s is at %s, but"+format.StillListens+"%s. "+
		"If that is another program, stop it until the new address is stored. "+
		"If it may be the same node, either data folder can be the older one: stop the node at %[2]s first, "+
		"then that process and any other members, and run keysteward cluster recover (%[4]s)",
		id, address, old, copiesRunbook)
}

func runsTwice(id, one, other string) error {
	return fmt.Errorf("%s runs twice, at %s and at %s, and either data folder can be the older one: "+
		"stop both and any other members, and run keysteward cluster recover (%s)", id, one, other, copiesRunbook)
}

const copiesRunbook = "docs/runbook.md#a-node-is-a-copy"

// MayStart returns a channel that is closed once this node may be started with [node.Node.Start].
// [Cluster.Run] must be running. Only a cluster's single voter has to wait: its copy would lead
// without any other node, so it starts only if nothing at its recorded address may be its original.
func (c *Cluster) MayStart() <-chan struct{} {
	config, _ := c.cfg.Node.Configuration() // It has no members while the node closes.
	if self, _ := config.Find(c.cfg.Node.ID()); c.protocol.isOnlyVoter(config, self) {
		return c.protocol.copyChecked
	}
	now := make(chan struct{})
	close(now)
	return now
}

// startObstacle returns why [Cluster.MayStart] keeps this node waiting, or nil.
func (p *peerProtocol) startObstacle(config node.Configuration, self node.Member) error {
	select {
	case <-p.copyChecked:
		return nil
	default:
	}
	if !p.isOnlyVoter(config, self) {
		return nil
	}
	return p.moveObstacleOf(self)
}
