package faults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// linkFault returns a fault that is injected by calling change, and healed by calling the functions
// that change returns.
func linkFault(name string, change func() (undo []func())) Fault {
	return New(name, func(context.Context) (func(context.Context) error, error) {
		all := change()
		return func(context.Context) error {
			for _, undo := range all {
				undo()
			}
			return nil
		}, nil
	})
}

// Isolate disconnects a member from all others. Clients and the chain still reach it.
func (s Cluster) Isolate(i int) Fault {
	return linkFault("isolate "+NodeName(i), func() []func() {
		return append(s.Links.from(i, s.Links.Block), s.Links.to(i, s.Links.Block)...)
	})
}

// BlockIncoming blocks traffic from all others to a member.
func (s Cluster) BlockIncoming(i int) Fault {
	return linkFault("block traffic to "+NodeName(i), func() []func() { return s.Links.to(i, s.Links.Block) })
}

// BlockOutgoing blocks traffic from a member to all others.
func (s Cluster) BlockOutgoing(i int) Fault {
	return linkFault("block traffic from "+NodeName(i), func() []func() { return s.Links.from(i, s.Links.Block) })
}

// Firewall blocks the connections that others open to a member, while the connections that the
// member opens keep working. After [Cluster.RelaySigners], pods do not reach it either.
func (s Cluster) Firewall(i int) Fault {
	return linkFault(NodeName(i)+" accepts no connections", func() []func() {
		undo := s.Links.to(i, s.Links.BlockCalls)
		if s.PodLinks != nil {
			undo = append(undo, s.PodLinks.BlockCalls(Pods, i))
		}
		return undo
	})
}

// Disconnect disconnects a member from a random other one.
func (s Cluster) Disconnect(i int, r *rand.Rand) Fault {
	count := len(s.Links.addresses)
	other := (i + 1 + r.IntN(count-1)) % count
	return linkFault(fmt.Sprintf("disconnect %s and %s", NodeName(i), NodeName(other)), func() []func() {
		return []func(){s.Links.Block(i, other), s.Links.Block(other, i)}
	})
}

// Refuse makes a running member refuse the connections of one other member, or of all.
func (s Cluster) Refuse(i int, r *rand.Rand) Fault {
	if r.IntN(4) == 0 {
		return linkFault(NodeName(i)+" refuses all", func() []func() { return s.Links.from(i, s.Links.Refuse) })
	}
	count := len(s.Links.addresses)
	other := (i + 1 + r.IntN(count-1)) % count
	return linkFault(NodeName(i)+" refuses "+NodeName(other), func() []func() {
		return []func(){s.Links.Refuse(i, other)}
	})
}

// Delay delays traffic to a member, from it, or both: all of it equally, or each connection
// differently. r determines the details.
func (s Cluster) Delay(i int, r *rand.Rand) Fault {
	by := time.Duration(5+r.IntN(400)) * time.Millisecond
	what := drawTrafficSelector(r)
	how := s.Links.Delay
	text := "by "
	if r.IntN(2) == 0 {
		how = s.Links.Scatter
		text = "each connection by up to "
	}
	delay := func(from, to int) func() { return how(from, to, by) }
	return linkFault(fmt.Sprintf("delay traffic %s %s, %s%s", what, NodeName(i), text, by), func() []func() {
		return s.Links.forTraffic(what, i, delay)
	})
}

// LosePackets loses between 5 and 50 percent of the packets to a member, from it, or both. r
// determines the details.
func (s Cluster) LosePackets(i int, r *rand.Rand) Fault {
	percent := 5 + r.IntN(46)
	what := drawTrafficSelector(r)
	lose := func(from, to int) func() { return s.Links.Lose(from, to, percent) }
	return linkFault(fmt.Sprintf("lose %d%% of the packets %s %s", percent, what, NodeName(i)), func() []func() {
		return s.Links.forTraffic(what, i, lose)
	})
}

// LoseLargePackets loses the large packets from a member, or to and from it. r determines which.
func (s Cluster) LoseLargePackets(i int, r *rand.Rand) Fault {
	what := []trafficSelector{outgoing, bothWays}[r.IntN(2)]
	return linkFault(fmt.Sprintf("lose the large packets %s %s", what, NodeName(i)), func() []func() {
		return s.Links.forTraffic(what, i, s.Links.LoseLarge)
	})
}

// trafficSelector selects the traffic to a member, from it, or both.
type trafficSelector string

const (
	incoming trafficSelector = "to"
	outgoing trafficSelector = "from"
	bothWays trafficSelector = "to and from"
)

func drawTrafficSelector(r *rand.Rand) trafficSelector {
	return []trafficSelector{incoming, outgoing, bothWays}[r.IntN(3)]
}

// forTraffic calls do for each direction of a member's traffic that w selects.
func (l *Links) forTraffic(w trafficSelector, i int, do func(from, to int) (undo func())) (all []func()) {
	if w != outgoing {
		all = append(all, l.to(i, do)...)
	}
	if w != incoming {
		all = append(all, l.from(i, do)...)
	}
	return all
}
