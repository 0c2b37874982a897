package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/sleep"
)

// locateMembers detects members, including this one, whose address differs from the one in the Raft
// configuration. It runs until the context ends, or this node turns out to be a copy. Apart from
// the first request of the [copyCheck], it sends none while all known addresses agree.
func locateMembers(ctx context.Context, p *peerProtocol) error {
	// listed maps a node's name to its address according to --peers.
	listed := make(map[string]string)
	for _, peer := range slices.Concat(p.pattern.possibleMembers(p.initialMembers, maxOthers), p.initialMembers) {
		listed[peer.Name] = peer.Raft
	}
	check := &copyCheck{peerProtocol: p}
	checked := sync.OnceFunc(func() { close(p.copyChecked) })
	for {
		// The error is ignored. It occurs only while the node closes, and config then has no
		// members.
		config, _ := p.node.Configuration()
		self, member := config.Find(p.node.ID())
		var doubt error
		if member {
			doubt = check.run(ctx, self)
		}
		switch {
		case errors.Is(doubt, datadir.ErrOutdatedCopy):
			return nil // The node has reported its failure.
		case doubt != nil:
			// A node that may be a copy must not find the other copies.
			p.recordObstacle(ctx, self, doubt)
		default:
			checked()
			p.locateAll(ctx, config, listed)
		}
		if err := sleep.For(ctx, discoveryInterval); err != nil {
			return err
		}
	}
}

func (p *peerProtocol) locateAll(ctx context.Context, config node.Configuration, listed map[string]string) {
	var requests sync.WaitGroup
	for _, m := range config.Members {
		requests.Go(func() { p.locate(ctx, m, listed[m.Name()], p.isOnlyVoter(config, m)) })
	}
	requests.Wait()
}

// isOnlyVoter reports whether m is this node, and no other member votes.
func (p *peerProtocol) isOnlyVoter(config node.Configuration, m node.Member) bool {
	return m.ID == p.node.ID() && m.Voter && config.Voters() == 1
}

// locate checks whether member m has moved, and if so makes this node use the new address. It tries
// three addresses: the one from --peers (listed), the one that the member gave in a join request,
// and the one in the Raft configuration. onlyVoter is the result of [peerProtocol.isOnlyVoter].
func (p *peerProtocol) locate(ctx context.Context, m node.Member, listed string, onlyVoter bool) {
	v, _ := p.claimedAddresses.LoadAndDelete(m.ID)
	claimed, _ := v.(string)
	if m.ID == p.node.ID() {
		claimed = p.address
	}
	var obstacle error
	for _, address := range slices.Compact([]string{listed, claimed, m.Stored}) {
		if address == "" || address == m.Address {
			continue
		}
		var moved bool
		switch id, err := p.fetchIdentity(ctx, address); {
		case err == nil && id.ID == m.ID:
			if address == listed {
				p.listedUnderAlias.Store(m.ID, m.Address)
			}
			moved, obstacle = p.hasMoved(ctx, m, address, id, address == listed)
		case onlyVoter && address == p.address && errors.Is(err, link.ErrVacant):
			// Behind NAT, a node may not reach its own address, and no other voter can check it. An
			// address at which another program answers is a mistake, and could not be left again.
			moved, obstacle = p.hasMoved(ctx, m, address, Identity{Raft: address}, false)
		}
		if moved {
			p.log.Info("member found at new address", "node", m.ID, "old", m.Address, "new", address)
			p.node.UseAddress(m, address)
			break
		}
	}
	if obstacle != nil && v != nil {
		p.claimedAddresses.LoadOrStore(m.ID, v)
	}
	p.recordObstacle(ctx, m, obstacle)
}

// recordObstacle remembers why this node does not use the member's new address, and logs each
// reason once. obstacle may be nil.
func (p *peerProtocol) recordObstacle(ctx context.Context, m node.Member, obstacle error) {
	previous := p.moveObstacleOf(m)
	p.moveObstacles.Store(m.ID, obstacle)
	if obstacle == nil || ctx.Err() != nil {
		return
	}
	if previous == nil || previous.Error() != obstacle.Error() {
		p.log.Warn("cannot use new address of member", "reason", obstacle)
	}
}

// moveObstacleOf returns why this node does not use the member's new address, or nil.
func (p *peerProtocol) moveObstacleOf(m node.Member) error {
	v, _ := p.moveObstacles.Load(m.ID)
	obstacle, _ := v.(error)
	return obstacle
}

// hasMoved decides whether member m has moved to address. found is the identity that the member
// returned at that address. byOperator is true if an operator has specified the address. An error
// says why the move is not safe.
//
// The member must no longer answer at its old address. Otherwise copies of the data folders could
// form a second cluster beside the original one. There is an exception if both addresses lead to
// the same process. The move is then accepted if byOperator is true and the process advertises the
// new address.
func (p *peerProtocol) hasMoved(
	ctx context.Context, m node.Member, address string, found Identity, byOperator bool,
) (bool, error) {
	if m.ID == p.node.ID() && address != p.address && found.Raft != p.address {
		// Another process has this node's ID, such as the old machine that --peers still lists.
		return false, runsTwice(m.ID, m.Address, address)
	}
	old, err := p.fetchIdentity(ctx, m.Address)
	switch {
	case ctx.Err() != nil:
		return false, fmt.Errorf("the check of %s was interrupted", m.Address)
	case errors.Is(err, link.ErrVacant), err == nil && old.ID != m.ID:
		// The member has left its old address.
	case err != nil:
		return false, stillListens(m.ID, address, m.Address)
	case old.Raft != found.Raft:
		return false, runsTwice(m.ID, m.Address, address)
	case !byOperator || found.Raft != address:
		return false, nil
	}
	return true, nil
}

// recordClaimedAddress remembers the new address in a member's join request as a hint for locate.
// The sender's certificate must also be valid for the member's old address, so that no member can
// impersonate another.
func (p *peerProtocol) recordClaimedAddress(ctx context.Context, q joinRequest) {
	config, _ := p.node.Configuration()
	if m, member := config.Find(q.ID); member && m.Address != q.Raft && verifySender(ctx, m.Address) == nil {
		p.claimedAddresses.Store(m.ID, q.Raft)
	}
}

// moveNotes returns notes about changed addresses, which help to explain why this node has no
// leader. The notes say whether this node has moved, and why this node does not use another
// member's new address.
func (p *peerProtocol) moveNotes(config node.Configuration) (list []string) {
	for _, m := range config.Members {
		if obstacle := p.moveObstacleOf(m); obstacle != nil {
			list = append(list, obstacle.Error())
		} else if m.ID == p.node.ID() && m.Stored != "" {
			list = append(list, fmt.Sprintf("this node has moved from %s to %s: "+
				"start all nodes with the new addresses in --peers; "+
				"or, if the other members have a leader, run keysteward cluster join %[2]s", m.Stored, m.Address))
		}
	}
	return list
}

// storeMove writes the new address of one moved member into the Raft configuration.
func (rec *reconciler) storeMove(c *leaderView) (changed bool, err error) {
	for _, m := range c.config.Members {
		if m.Stored == "" {
			continue
		}
		changed, err = rec.node.StoreAddress(m, c.config.Index)
		if changed {
			rec.log.Info("new address of member stored", "node", m.ID, "old", m.Stored, "new", m.Address)
		}
		if changed || err != nil {
			break
		}
	}
	return changed, err
}

// move makes this node use the address that an operator has given for a member. The reconciler
// later writes the address into the Raft configuration.
func (c *Cluster) move(ctx context.Context, by node.Requester, m node.Member, address string) error {
	found, err := c.protocol.fetchIdentity(ctx, address)
	if err != nil || found.ID != m.ID || found.Raft != address {
		return node.MembershipErrorf(node.CannotJoin,
			"%s is a member at %s, and does not advertise %s: check its --advertise-raft",
			m.ID, m.Address, address)
	}
	if moved, err := c.protocol.hasMoved(ctx, m, address, found, true); !moved {
		return node.MembershipErrorf(node.CannotJoin, "%v", err)
	}
	record := &fsmpb.Member{NodeId: m.ID, Name: m.Name()}
	proto.Merge(record, c.protocol.node.View().Member(m.ID))
	record.RaftAddress = address
	set := fsmpb.NewCommand(&fsmpb.SetMember{Member: record})
	if err := c.propose(ctx, by, set); err != nil {
		return err
	}
	c.protocol.log.Info("member moved by operator",
		"node", m.ID, "old", m.Address, "new", address, "caller", by.Caller.GetName())
	c.protocol.node.UseAddress(m, address)
	return nil
}
