package pqplan

import (
	"cmp"
	"slices"
)

// consolidate adds the free validators to the kept groups, or to new ones.
func consolidate(kept []*group, free []*Validator, limitGwei uint64) (all []*group) {
	keptOf, freeOf := groupBy(kept, func(g *group) owner { return ownerOf(g.target) }), groupBy(free, ownerOf)
	for o, groups := range keptOf {
		if freeOf[o] == nil {
			all = append(all, groups...)
		}
	}
	for o, validators := range freeOf {
		groups, isResumed := resume(keptOf[o], validators, limitGwei)
		if !isResumed {
			groups = pack(keptOf[o], validators, limitGwei)
		}
		all = append(all, groups...)
	}
	return all
}

func groupBy[T any, K comparable](list []T, keyOf func(T) K) map[K][]T {
	byKey := make(map[K][]T)
	for _, item := range list {
		byKey[keyOf(item)] = append(byKey[keyOf(item)], item)
	}
	return byKey
}

// resume plans one owner's validators as if nothing were built or requested, and fails if that
// contradicts a kept group. So a plan that is half carried out is planned in the same way again.
func resume(kept []*group, free []*Validator, limitGwei uint64) (groups []*group, ok bool) {
	if len(kept) == 0 {
		return nil, false
	}
	all := slices.Clone(free)
	keptOf := make(map[*Validator]*group)
	for _, g := range kept {
		if g.target.Alone {
			groups = append(groups, g)
			continue
		}
		for _, v := range g.members() {
			keptOf[v] = g
			all = append(all, v)
		}
	}
	for _, fresh := range pack(nil, all, limitGwei) {
		members := fresh.members()
		i := slices.IndexFunc(members, func(v *Validator) bool { return keptOf[v] != nil })
		if i < 0 {
			groups = append(groups, fresh)
			continue
		}
		found := keptOf[members[i]]
		g := *found
		added := slices.DeleteFunc(slices.Clone(members), func(v *Validator) bool { return keptOf[v] == found })
		hasOtherKept := slices.ContainsFunc(added, func(v *Validator) bool { return keptOf[v] != nil })
		isWhole := len(members)-len(added) == len(g.sources)+1
		if hasOtherKept || !isWhole || sumOf(added...).mostGwei > g.roomGwei() {
			return nil, false
		}
		g.sources = slices.Clip(g.sources)
		g.join(added...)
		groups = append(groups, &g)
	}
	return groups, true
}

func (g *group) members() []*Validator { return append([]*Validator{g.target}, g.sources...) }

// pack distributes one owner's validators by first fit, the largest first. It splits a pod's keys
// only if they are too many for one target, or if the kept groups then suffice.
func pack(kept []*group, free []*Validator, limitGwei uint64) []*group {
	var active, pending []*Validator
	for _, v := range slices.SortedFunc(slices.Values(free), largestFirst) {
		if v.Active {
			active = append(active, v)
		} else {
			pending = append(pending, v)
		}
	}
	p := packer{groups: kept}
	left := p.fill(unitsOf(p.joinOwnPods(active), limitGwei))
	if rest := slices.Concat(left...); sumOf(rest...).mostGwei <= p.roomGwei() {
		slices.SortFunc(rest, largestFirst)
		left = unitsOf(slices.Concat(p.fill(singly(rest))...), limitGwei)
	}
	for _, unit := range left {
		p.place(unit, limitGwei)
	}
	for _, g := range p.groups[len(kept):] {
		g.chooseTarget()
	}
	unplaced := slices.Concat(p.fill(singly(p.joinOwnPods(pending)))...)
	return append(p.groups, separately(unplaced)...)
}

func largestFirst(a, b *Validator) int {
	if order := cmp.Compare(sumOf(b).mostGwei, sumOf(a).mostGwei); order != 0 {
		return order
	}
	return byIndex(a, b)
}

// singly returns a unit for each validator. A unit is a list of validators that stay together.
func singly(validators []*Validator) [][]*Validator {
	return slices.Collect(slices.Chunk(validators, 1))
}

// unitsOf returns a unit for each pod, and for each validator without one, the largest first. A pod
// with more than the limit has several.
func unitsOf(validators []*Validator, limitGwei uint64) [][]*Validator {
	var units []*group
	for pod, ofPod := range groupBy(validators, func(v *Validator) string { return v.Pod }) {
		if pod == "" {
			units = append(units, separately(ofPod)...)
			continue
		}
		var p packer
		for unit := range slices.Chunk(ofPod, 1) {
			p.place(unit, limitGwei)
		}
		units = append(units, p.groups...)
	}
	slices.SortFunc(units, func(a, b *group) int {
		return cmp.Or(cmp.Compare(b.mostGwei, a.mostGwei), byIndex(a.target, b.target))
	})
	lists := make([][]*Validator, len(units))
	for i, unit := range units {
		lists[i] = unit.members()
	}
	return lists
}

// chooseTarget prefers a key whose building has begun, then one that a pod runs, then the largest
// stake. All members of the group are active.
func (g *group) chooseTarget() {
	members := g.members()
	g.target = slices.MinFunc(members, func(a, b *Validator) int {
		return cmp.Or(cmp.Compare(b.Key, a.Key), cmp.Compare(countPod(b), countPod(a)), largestFirst(a, b))
	})
	g.sources = slices.DeleteFunc(members, func(v *Validator) bool { return v == g.target })
}

func countPod(v *Validator) int {
	if v.Pod == "" {
		return 0
	}
	return 1
}

// packer finds the first group with room for a unit.
type packer struct {
	groups []*group
	// The groups before next have less room than lastGwei. Units come in descending order,
	// so their search starts there.
	next     int
	lastGwei uint64
}

func (p *packer) fit(unit []*Validator) bool {
	gwei := sumOf(unit...).mostGwei
	if gwei < p.lastGwei {
		p.next = 0
	}
	p.lastGwei = gwei
	for ; p.next < len(p.groups); p.next++ {
		if g := p.groups[p.next]; gwei <= g.roomGwei() {
			g.join(unit...)
			return true
		}
	}
	return false
}

// fill returns the units for which no group has room.
func (p *packer) fill(units [][]*Validator) [][]*Validator { return slices.DeleteFunc(units, p.fit) }

// place begins a new group if none has room.
func (p *packer) place(unit []*Validator, limitGwei uint64) {
	if !p.fit(unit) {
		g := &group{target: unit[0], sum: sumOf(unit[0]), capacityGwei: limitGwei}
		g.join(unit[1:]...)
		p.groups = append(p.groups, g)
	}
}

func (p *packer) roomGwei() (gwei uint64) {
	for _, g := range p.groups {
		gwei += g.roomGwei()
	}
	return gwei
}

// joinOwnPods adds validators to the groups with other keys of their pod, and returns the rest.
func (p *packer) joinOwnPods(validators []*Validator) []*Validator {
	if len(validators) == 0 {
		return nil
	}
	ofPod := make(map[string]*packer)
	for _, g := range p.groups {
		for _, v := range g.members() {
			own := cmp.Or(ofPod[v.Pod], &packer{})
			if n := len(own.groups); v.Pod != "" && (n == 0 || own.groups[n-1] != g) {
				own.groups = append(own.groups, g)
				ofPod[v.Pod] = own
			}
		}
	}
	return slices.DeleteFunc(validators, func(v *Validator) bool {
		return ofPod[v.Pod] != nil && ofPod[v.Pod].fit([]*Validator{v})
	})
}
