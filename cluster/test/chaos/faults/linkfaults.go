package faults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// linkFault injects by change, and heals by the functions that it returns.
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

// Disconnect disconnects a member from a random other one.
func (s Cluster) Disconnect(i int, r *rand.Rand) Fault {
	count := len(s.Links.addresses)
	other := (i + 1 + r.IntN(count-1)) % count
	return linkFault(fmt.Sprintf("disconnect %s and %s", NodeName(i), NodeName(other)), func() []func() {
		return []func(){s.Links.Block(i, other), s.Links.Block(other, i)}
	})
}

// Refuse lets a running member refuse the connections of one other member, or of all.
func (s Cluster) Refuse(i int, r *rand.Rand) Fault {
	if r.IntN(4) == 0 {
		return linkFault(NodeName(i)+" refuses all", func() []func() { return s.Links.from(i, s.Links.Refuse) })
	}
	count := len(s.Links.addresses)
	other := (i + 1 + r.IntN(count-1)) % count
	return linkFault(NodeName(i)+" refuses "+NodeName(other), func() []func() { return []func(){s.Links.Refuse(i, other)} })
}

// Delay delays traffic to a member, from it, or both: all of it equally, or each connection
// differently. r determines the details.
func (s Cluster) Delay(i int, r *rand.Rand) Fault {
	by := time.Duration(5+r.IntN(400)) * time.Millisecond
	what := r.IntN(3)
	how := s.Links.Delay
	text := "by "
	if r.IntN(2) == 0 {
		how = s.Links.Scatter
		text = "each connection by up to "
	}
	delay := func(from, to int) func() { return how(from, to, by) }
	name := []string{"to ", "from ", "to and from "}[what]
	return linkFault(fmt.Sprintf("delay traffic %s%s, %s%s", name, NodeName(i), text, by), func() (all []func()) {
		if what != 1 {
			all = append(all, s.Links.to(i, delay)...)
		}
		if what != 0 {
			all = append(all, s.Links.from(i, delay)...)
		}
		return all
	})
}
