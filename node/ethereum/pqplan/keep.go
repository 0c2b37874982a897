package pqplan

import (
	"cmp"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// group is a validator with a key, and those that are consolidated into it.
type group struct {
	sum

	target  *Validator
	sources []*Validator
	// isFixed is set if the threshold of the target's request stays.
	isFixed bool
	// capacityGwei is the sum up to which the group takes further sources.
	capacityGwei uint64
}

func (g *group) join(sources ...*Validator) {
	g.sources = append(g.sources, sources...)
	g.add(sources...)
}

func (g *group) roomGwei() uint64 { return g.capacityGwei - min(g.capacityGwei, g.mostGwei) }

// receives reports whether other validators pass their stake to the target.
func (g *group) receives() bool { return len(g.sources) > 0 || g.target.IsTarget }

// threshold returns the target's sweep threshold in ETH, or 0 for the default. A group of 0x01
// validators gets the lowest that is possible, so that its rewards are still paid out.
func (g *group) threshold(limitGwei uint64) uint32 {
	var requested uint32
	if g.target.registers() {
		requested = g.target.Request.Threshold
	}
	defaultCovers := len(g.sources) == 0 && requested == 0 && g.mostGwei <= g.target.defaultThresholdGwei()
	switch {
	case g.isFixed, !g.receives(), defaultCovers:
		return requested
	case g.compounding && len(g.sources) > 0:
		return max(requested, thresholdFor(max(g.mostGwei, limitGwei)))
	}
	return max(requested, thresholdFor(g.mostGwei))
}

func separately(validators []*Validator) []*group {
	groups := make([]*group, len(validators))
	for i, v := range validators {
		groups[i] = &group{target: v, sum: sumOf(v)}
	}
	return groups
}

// dropContradicted replaces validators by copies without their request, if that is part of a
// consolidation which the options rule out. Without StartOver, only requests that are not sent yet are
// dropped. A target's request goes with its last source, because its threshold was chosen for them.
func dropContradicted(validators []*Validator, o Options, limitGwei uint64) {
	sums := make(map[validator.PublicKey]uint64)
	for _, v := range validators {
		if v.consolidates() {
			sums[*v.Request.Target] += v.Gwei
		} else {
			sums[v.Pubkey] += v.Gwei
		}
	}
	drop := func(i int) {
		v := *validators[i]
		v.Request, v.dropped = nil, v.Request
		validators[i] = &v
	}
	lost, kept := make(map[validator.PublicKey]bool), make(map[validator.PublicKey]bool)
	for i, v := range validators {
		if !v.consolidates() {
			continue
		}
		target := *v.Request.Target
		isRuledOut := !o.Consolidate || (limitGwei < maxTargetGwei && sums[target] > limitGwei)
		if o.StartOver || (isRuledOut && !v.Request.Sent) {
			lost[target] = true
			drop(i)
		} else {
			kept[target] = true
		}
	}
	for i, v := range validators {
		if lost[v.Pubkey] && !kept[v.Pubkey] && v.registers() && !v.Alone && (o.StartOver || !v.Request.Sent) {
			drop(i)
		}
	}
}

// keep divides the validators by what is decided already. The groups have those that keep a key,
// with their requested sources. Those that are leaving have asked for a target outside the plan.
func keep(validators []*Validator, limitGwei uint64) (groups []*group, free, leaving []*Validator) {
	planned := make(map[validator.PublicKey]*Validator, len(validators))
	for _, v := range validators {
		planned[v.Pubkey] = v
	}
	sources := make(map[*Validator][]*Validator)
	var undecided []*Validator
	for _, v := range validators {
		if !v.consolidates() || v.IsTarget {
			undecided = append(undecided, v)
			continue
		}
		switch target := planned[*v.Request.Target]; {
		case target == nil && !v.Request.Faulty:
			leaving = append(leaving, v)
		case target != nil && target.Active && !target.consolidates() && ownerOf(target) == ownerOf(v):
			sources[target] = append(sources[target], v)
		default:
			undecided = append(undecided, v)
		}
	}
	var excess []*Validator
	place := func(v *Validator) {
		if v.Key != Built && !v.registers() && !v.IsTarget && !v.Alone && len(sources[v]) == 0 {
			free = append(free, v)
			return
		}
		g, tooMany := keptGroup(v, sources[v], limitGwei)
		groups = append(groups, g)
		excess = append(excess, tooMany...)
	}
	for _, v := range undecided {
		place(v)
	}
	for _, v := range excess {
		place(v)
	}
	return groups, free, leaving
}

// keptGroup also returns the sources that no threshold can cover. Only stake that does not fit
// replaces a request. Rewards that do not fit are paid out, which does no harm.
func keptGroup(target *Validator, sources []*Validator, limitGwei uint64) (g *group, excess []*Validator) {
	g = &group{target: target, sum: sumOf(target), capacityGwei: limitGwei}
	all := g.sum
	all.add(sources...)
	for _, v := range sources {
		if all.gwei > maxTargetGwei && g.mostGwei+sumOf(v).mostGwei > maxTargetGwei {
			excess = append(excess, v)
		} else {
			g.join(v)
		}
	}
	if target.registers() {
		requestedGwei := uint64(target.Request.Threshold) * gweiPerETH
		g.isFixed = !g.receives() || g.gwei <= cmp.Or(requestedGwei, target.defaultThresholdGwei())
		if g.isFixed {
			g.capacityGwei = min(limitGwei, requestedGwei)
		}
	}
	// A faulty request may be too late to replace, and new sources would then fail with it.
	if target.Alone || !target.Active || (target.registers() && target.Request.Faulty) {
		g.capacityGwei = 0
	}
	return g, excess
}
