package membership

import (
	"context"
	"errors"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

// An objection is a reason why a node's settings must not be used to bootstrap a new cluster (see
// [Config.Objection]). The objection of one initial member blocks the bootstrap.

// objectionLinger is how long an initial member with an objection keeps answering before it stops,
// so that the other initial members learn the reason.
const objectionLinger = 2 * time.Second

// invitedObjection keeps the nodes that list an invited node in their --peers from bootstrapping a
// cluster with it.
const invitedObjection = "a node with --invited only joins an existing cluster; " +
	"to bootstrap a new one, start all nodes of --peers without that flag"

// ownObjection returns why this node refuses to bootstrap a cluster, or "" if it does not refuse or
// already has a cluster.
func (p *peerProtocol) ownObjection() string {
	switch {
	case p.node.HasState():
		return ""
	case p.invited:
		return invitedObjection
	case p.objection == nil:
		return ""
	}
	if err := p.objection(); err != nil {
		return err.Error()
	}
	return ""
}

// objection returns the first objection of an initial member, or "".
func (s bootstrapSurvey) objection() string {
	for _, n := range s.initialMembers {
		if n.id.Objection != "" {
			return n.Name + " refuses: " + n.id.Objection
		}
	}
	return ""
}

// stopIfObjecting returns this node's objection as an error. Call it only once it is certain that
// no cluster exists: until the other initial members have answered, a new node cannot be
// distinguished from a member whose disk was replaced.
func (d *discovery) stopIfObjecting(ctx context.Context) error {
	objection := d.ownObjection()
	if objection == "" {
		return nil
	}
	if err := sleep.For(ctx, objectionLinger); err != nil {
		return err
	}
	return refusedBootstrap(objection)
}

func refusedBootstrap(objection string) error {
	return errors.New("cannot bootstrap a cluster: " + objection)
}

// CheckBootstrap returns the error of [Config.Objection] if this node is the only initial member
// and would bootstrap a cluster. Such a node can then fail before it starts. With several initial
// members, [Cluster.Run] returns the error instead, once all of them have answered.
func (c *Cluster) CheckBootstrap(ctx context.Context) error {
	d := &discovery{peerProtocol: c.protocol}
	objection := d.ownObjection()
	if objection == "" || len(d.initialMembers) != 1 || !d.isInitialMember() {
		return nil
	}
	survey := bootstrapSurvey{replicaCount: d.replicaCount(ctx)}
	for _, other := range d.probeOthers(ctx, survey.replicaCount) {
		if other.hasState() || survey.otherProblem(other, formatPeers(d.initialMembers)) != "" {
			return nil // The cluster may have grown beyond its initial member.
		}
	}
	return refusedBootstrap(objection)
}
