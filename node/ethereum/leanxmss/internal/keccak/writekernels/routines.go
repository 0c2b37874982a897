package main

import "slices"

// routines are written once for both instruction sets. Each does what the function of the same name
// does in portable.go of package keccak.
var routines = []struct {
	name string
	emit func(*assembler)
}{
	{"squeeze", squeeze},
	{"absorb", absorb},
	{"hash", hash},
	{"chainStep", chainStep},
	{"vrfLeaves", vrfLeaves},
	{"vrfNodes", vrfNodes},
}

const (
	digestLanes = 5
	chainLanes  = 3
	// stagedLanes is the first lane of work that a permutation leaves alone.
	stagedLanes = 2 * areaLanes
)

// block returns the input for one block that begins with these lanes. Unless they fill it, its last
// lane ends the padding.
func (a *assembler) block(lanes ...[]lane) (in input) {
	in[rate-1] = a.constant("lastLane", 1<<63)
	copy(in[:], slices.Concat(lanes...))
	return in
}

func (a *assembler) copyLane(from, to lane) {
	a.eachPart(func(part int) {
		a.op(a.move, from.at(part), a.register(0))
		a.op(a.move, a.register(0), to.at(part))
	})
}

// update combines a lane with another, by an instruction such as VPADDQ.
func (a *assembler) update(instruction string, other, l lane) {
	a.eachPart(func(part int) {
		a.op(a.move, l.at(part), a.register(0))
		a.op(instruction, other.at(part), a.register(0), a.register(0))
		a.op(a.move, a.register(0), l.at(part))
	})
}

func squeeze(a *assembler) {
	a.eachTime(rate, 0, func() {
		a.permute(a, input(a.lanes(dst, 0, stateLanes)), a.lanes(dst, rate, stateLanes))
	})
}

func absorb(a *assembler) {
	state := a.lanes(dst, 0, stateLanes)
	a.eachTime(0, rate, func() {
		for i, l := range a.lanes(src, 0, rate) {
			a.update(a.xor, l, state[i])
		}
		a.permute(a, input(state), state)
	})
}

func hash(a *assembler) {
	a.eachTime(digestLanes, rate, func() {
		a.permute(a, a.block(a.lanes(src, 0, rate)), a.lanes(dst, 0, digestLanes))
	})
}

func chainStep(a *assembler) {
	header, value := a.lanes(src, 0, 6), a.lanes(dst, 0, chainLanes)
	// These are lanes 4 to 7 of the block.
	staged := a.lanes(work, stagedLanes, 4)
	v, carried, shifted := a.register(0), a.register(1), a.register(2)
	a.copyLane(header[4], staged[0])
	a.eachTime(chainLanes, 0, func() {
		a.eachPart(func(part int) {
			a.op(a.move, header[5].at(part), carried)
			for i, l := range value {
				a.op(a.move, l.at(part), v)
				if i < chainLanes-1 {
					a.op("VPSLLQ", "$16", v, shifted)
					a.op(a.or, carried, shifted, shifted)
					a.op("VPSRLQ", "$48", v, carried)
				} else {
					a.op("VPSLLQ", "$32", v, shifted)
					a.op("VPSRLQ", "$16", shifted, shifted)
					a.op(a.or, carried, shifted, shifted)
					a.op(a.or, a.constant("chainPadding", 0x01<<48).at(part), shifted, shifted)
				}
				a.op(a.move, shifted, staged[1+i].at(part))
			}
		})
		a.permute(a, a.block(header[:4], staged), value)
		a.update("VPADDQ", a.constant("nextChain", 1<<40), staged[0])
	})
}

func vrfLeaves(a *assembler) {
	value, slot := a.lanes(dst, 0, digestLanes), a.lanes(work, stagedLanes, 1)[0]
	domain, padding := a.constant("vrfLeafDomain", 0x4641454c5f465256), a.constant("shakePadding", 0x1f)
	a.copyLane(a.lanes(src, 0, 1)[0], slot)
	a.eachTime(digestLanes, 0, func() {
		a.permute(a, a.block([]lane{domain}, value, []lane{slot, padding}), value)
		a.update("VPADDQ", a.constant("nextSlot", 1), slot)
	})
}

func vrfNodes(a *assembler) {
	a.eachTime(digestLanes, 2*digestLanes, func() {
		in := a.block(a.lanes(src, 0, 2*digestLanes), []lane{a.constant("shakePadding", 0x1f)})
		a.permute(a, in, a.lanes(dst, 0, digestLanes))
	})
}
