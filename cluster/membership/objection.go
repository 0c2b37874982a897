package membership

import (
	"context"
	"errors"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

// objectionLinger is how long a founder that refuses to bootstrap still answers, so that the others learn the reason.
const objectionLinger = 2 * time.Second

// ownObjection returns the text of [Config.Objection], or "" if there is none or this node already has a cluster.
func (p *peers) ownObjection() string {
	if p.objection == nil || p.node.HasState() {
		return ""
	}
	if err := p.objection(); err != nil {
		return err.Error()
	}
	return ""
}

// objection returns the first objection of a founder, or "".
func (v survey) objection() string {
	for _, n := range v.founders {
		if n.id.Objection != "" {
			return n.Name + " refuses: " + n.id.Objection
		}
	}
	return ""
}

// stopIfObjecting returns this node's objection as an error. Call it only once it is certain that no cluster exists: until the
// other founders have answered, a new node cannot be told from a member whose disk was replaced.
func (s *discovery) stopIfObjecting(ctx context.Context) error {
	objection := s.ownObjection()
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

// CheckBootstrap returns [Config.Objection] if this node would bootstrap a cluster alone. It lets such a node fail before it
// starts. With several founders, [Cluster.Run] fails once all have answered.
func (c *Cluster) CheckBootstrap(ctx context.Context) error {
	s := &discovery{peers: c.peers}
	objection := s.ownObjection()
	if objection == "" || len(s.founders) != 1 || !s.isFounder() {
		return nil
	}
	v := survey{replicaCount: s.replicaCount(ctx)}
	for _, other := range s.probeOthers(ctx, v.replicaCount) {
		if other.hasState() || v.otherProblem(other, describe(s.founders)) != "" {
			return nil // The cluster may have grown beyond its founder.
		}
	}
	return refusedBootstrap(objection)
}
